// Package metrics counts the events of sessions, locks and rate limits with OpenTelemetry. For
// Prometheus there is the module extra/prommetrics.
package metrics
