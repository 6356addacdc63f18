// Package metrics counts the events of sessions, locks and rate limits with Prometheus and OpenTelemetry.
package metrics
