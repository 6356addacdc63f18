# Alerting rules for the metrics of package prommetrics. Add this file to rule_files in prometheus.yml.
# The critical alerts wait longer than their window, so that one failover pages nobody.
groups:
  - name: redispatterns
    rules:
      - alert: RedispatternsSessionsUnavailable
        expr: sum by (job) (increase(redispatterns_session_events_total{event="unavailable"}[2m])) > 0
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: Redis fails session loads or logins.
          runbook_url: https://github.com/redispatterns/redispatterns/blob/main/docs/metrics.md#redispatternssessionsunavailable

      - alert: RedispatternsRateLimitsUnavailable
        # A busy limiter meets a timeout now and then, which is no outage.
        expr: |
          sum by (job, limiter) (increase(redispatterns_ratelimit_errors_total{cause="redis"}[2m])) > 0
          unless
          sum by (job, limiter) (increase(redispatterns_ratelimit_errors_total{cause="redis"}[2m]))
            < 0.001 * sum by (job, limiter) (increase(redispatterns_ratelimit_decisions_total{source="redis"}[2m]))
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: Redis does not decide for a rate limiter, so its failure policy does.
          runbook_url: https://github.com/redispatterns/redispatterns/blob/main/docs/metrics.md#redispatternsratelimitsunavailable

      - alert: RedispatternsLocksUnavailable
        # The second part is for jobs that run less often than every two minutes.
        expr: |
          sum by (job) (increase(redispatterns_lock_events_total{event="failed"}[2m])) > 0
          or
          sum by (job) (increase(redispatterns_lock_events_total{event="failed"}[1h])) > 0
            and sum by (job) (increase(redispatterns_lock_events_total{event="failed"}[1h] offset 1h)) > 0
            unless sum by (job) (increase(redispatterns_lock_events_total{event=~"acquired|not_acquired"}[1h])) > 0
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: Redis fails to acquire, renew or release locks.
          runbook_url: https://github.com/redispatterns/redispatterns/blob/main/docs/metrics.md#redispatternslocksunavailable

      - alert: RedispatternsSessionUpkeepFailing
        expr: sum by (job) (increase(redispatterns_session_events_total{event="failed"}[5m])) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Renewals or clean-ups of sessions keep failing.
          runbook_url: https://github.com/redispatterns/redispatterns/blob/main/docs/metrics.md#redispatternssessionupkeepfailing

      - alert: RedispatternsLockLost
        expr: sum by (job) (increase(redispatterns_lock_events_total{event="lost"}[10m])) > 0
        labels:
          severity: warning
        annotations:
          summary: A holder lost its lock before it released it.
          runbook_url: https://github.com/redispatterns/redispatterns/blob/main/docs/metrics.md#redispatternslocklost

      - alert: RedispatternsLockWaitsLong
        expr: histogram_quantile(0.9, sum by (job, le) (rate(redispatterns_lock_wait_seconds_bucket[5m]))) > 30
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: A tenth of the callers wait over 30 seconds for a lock.
          runbook_url: https://github.com/redispatterns/redispatterns/blob/main/docs/metrics.md#redispatternslockwaitslong

      - alert: RedispatternsMostRequestsDenied
        expr: |
          sum by (job, limiter) (rate(redispatterns_ratelimit_decisions_total{result="denied"}[5m])) > 1
          and
          sum by (job, limiter) (rate(redispatterns_ratelimit_decisions_total{result="denied"}[5m]))
            / sum by (job, limiter) (rate(redispatterns_ratelimit_decisions_total[5m])) > 0.5
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: A rate limiter denies more than half of all requests.
          runbook_url: https://github.com/redispatterns/redispatterns/blob/main/docs/metrics.md#redispatternsmostrequestsdenied
