# Alerting rules for the metrics of package prommetrics. Add this file to rule_files in prometheus.yml.
#
# The critical alerts have a clause for each pace of traffic:
#
#   busy    Calls fail all the time, and the failures are more than a trickle. "for" is longer than
#           the window of 2 minutes, so one failover pages nobody.
#   rare    Calls fail at most 7 minutes apart, none succeeds, and there have been four bursts.
#   hourly  Calls have failed about an hour apart, and none has succeeded for two hours. After four
#           bursts, one hour without a success is enough.
#
# A burst is a run of minutes in which calls fail, and "resets" counts the ends of such runs. A failover is one
# burst however many calls it costs, so three failovers are not mistaken for a job that keeps failing.
groups:
  - name: redispatterns
    rules:
      - alert: RedispatternsSessionsUnavailable
        # A successful load has no event, so failures are compared with logins and logouts, which are far
        # fewer. There is no hourly clause: a night without a login is no sign of an outage.
        expr: |
          ( # busy
            sum by (job) (increase(redispatterns_session_events_total{event="unavailable"}[2m])) > 0
            unless sum by (job) (increase(redispatterns_session_events_total{event="unavailable"}[2m]))
              < 0.1 * sum by (job) (increase(redispatterns_session_events_total{event=~"started|assigned|rotated|ended"}[2m]))
          ) or ( # rare
            count_over_time((sum by (job) (increase(redispatterns_session_events_total{event="unavailable"}[7m])) > 0)[8m:1m]) >= 8
            and resets(max by (job) (redispatterns_session_events_total{event="unavailable"}
              > bool redispatterns_session_events_total{event="unavailable"} offset 1m)[30m:1m]) >= 4
            unless sum by (job) (increase(redispatterns_session_events_total{event=~"started|assigned|rotated|ended"}[7m])) > 0
          )
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: Redis fails session loads or logins.
          runbook_url: https://github.com/redispatterns/redispatterns/blob/main/docs/metrics.md#redispatternssessionsunavailable

      - alert: RedispatternsRateLimitsUnavailable
        expr: |
          ( # busy
            sum by (job, limiter) (increase(redispatterns_ratelimit_errors_total{cause="redis"}[2m])) > 0
            unless sum by (job, limiter) (increase(redispatterns_ratelimit_errors_total{cause="redis"}[2m]))
              < 0.01 * sum by (job, limiter) (increase(redispatterns_ratelimit_decisions_total{source=~"redis|prefetch"}[2m]))
          ) or ( # rare
            count_over_time((sum by (job, limiter) (increase(redispatterns_ratelimit_errors_total{cause="redis"}[7m])) > 0)[8m:1m]) >= 8
            and resets(max by (job, limiter) (redispatterns_ratelimit_errors_total{cause="redis"}
              > bool redispatterns_ratelimit_errors_total{cause="redis"} offset 1m)[30m:1m]) >= 4
            unless sum by (job, limiter) (increase(redispatterns_ratelimit_decisions_total{source=~"redis|prefetch"}[7m])) > 0
          ) or ( # hourly
            sum by (job, limiter) (increase(redispatterns_ratelimit_errors_total{cause="redis"}[1h])) > 0
            and sum by (job, limiter) (increase(redispatterns_ratelimit_errors_total{cause="redis"}[1h] offset 1h)) > 0
            and count_over_time((sum by (job, limiter) (increase(redispatterns_ratelimit_errors_total{cause="redis"}[7m])) > 0
              and sum by (job, limiter) (increase(redispatterns_ratelimit_errors_total{cause="redis"}[1h] offset 1h)) > 0)[1h:1m])
            unless sum by (job, limiter) (increase(redispatterns_ratelimit_decisions_total{source=~"redis|prefetch"}[1h])) > 0
            unless (
              sum by (job, limiter) (increase(redispatterns_ratelimit_decisions_total{source=~"redis|prefetch"}[2h])) > 0
              unless resets(max by (job, limiter) (redispatterns_ratelimit_errors_total{cause="redis"}
                > bool redispatterns_ratelimit_errors_total{cause="redis"} offset 1m)[2h:1m]) >= 4
            )
          )
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: Redis does not decide for a rate limiter, so its failure policy does.
          runbook_url: https://github.com/redispatterns/redispatterns/blob/main/docs/metrics.md#redispatternsratelimitsunavailable

      - alert: RedispatternsLocksUnavailable
        # A successful renewal has no event. The last condition keeps a leader that has survived two
        # failovers, and so still holds its lease, from looking like an hourly job that fails.
        expr: |
          ( # busy
            sum by (job) (increase(redispatterns_lock_events_total{event="failed"}[2m])) > 0
            unless sum by (job) (increase(redispatterns_lock_events_total{event="failed"}[2m]))
              < 0.01 * sum by (job) (increase(redispatterns_lock_events_total{event=~"acquired|not_acquired"}[2m]))
          ) or ( # rare
            count_over_time((sum by (job) (increase(redispatterns_lock_events_total{event="failed"}[7m])) > 0)[8m:1m]) >= 8
            and resets(max by (job) (redispatterns_lock_events_total{event="failed"}
              > bool redispatterns_lock_events_total{event="failed"} offset 1m)[30m:1m]) >= 4
            unless sum by (job) (increase(redispatterns_lock_events_total{event=~"acquired|not_acquired"}[7m])) > 0
          ) or ( # hourly
            sum by (job) (increase(redispatterns_lock_events_total{event="failed"}[1h])) > 0
            and sum by (job) (increase(redispatterns_lock_events_total{event="failed"}[1h] offset 1h)) > 0
            and count_over_time((sum by (job) (increase(redispatterns_lock_events_total{event="failed"}[7m])) > 0
              and sum by (job) (increase(redispatterns_lock_events_total{event="failed"}[1h] offset 1h)) > 0)[1h:1m])
            unless sum by (job) (increase(redispatterns_lock_events_total{event=~"acquired|not_acquired"}[1h])) > 0
            unless (
              sum by (job) (increase(redispatterns_lock_events_total{event=~"acquired|not_acquired|released"}[2h])) > 0
              unless resets(max by (job) (redispatterns_lock_events_total{event="failed"}
                > bool redispatterns_lock_events_total{event="failed"} offset 1m)[2h:1m]) >= 4
            )
            unless sum by (job) (redispatterns_lock_events_total{event="acquired"})
              > sum by (job) (redispatterns_lock_events_total{event=~"released|lost"})
          )
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: Redis fails to acquire, renew or release locks.
          runbook_url: https://github.com/redispatterns/redispatterns/blob/main/docs/metrics.md#redispatternslocksunavailable

      - alert: RedispatternsSessionUpkeepFailing
        # The longer window bridges the pauses of a job that runs every five minutes.
        expr: |
          (
            sum by (job) (increase(redispatterns_session_events_total{event="failed"}[5m])) > 0
            or sum by (job) (increase(redispatterns_session_events_total{event="failed"}[7m])) > 0
            and resets(max by (job) (redispatterns_session_events_total{event="failed"}
              > bool redispatterns_session_events_total{event="failed"} offset 1m)[30m:1m]) >= 4
          )
          unless sum by (job) (increase(redispatterns_session_events_total{event="failed"}[7m]))
            < 0.1 * sum by (job) (increase(redispatterns_session_events_total{event=~"started|assigned|rotated|ended"}[7m]))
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
        # FailClosed denies everything in an outage, which has its own alert.
        expr: |
          sum by (job, limiter) (rate(redispatterns_ratelimit_decisions_total{result="denied", source!="failure_policy"}[5m])) > 1
          and
          sum by (job, limiter) (rate(redispatterns_ratelimit_decisions_total{result="denied", source!="failure_policy"}[5m]))
            / sum by (job, limiter) (rate(redispatterns_ratelimit_decisions_total[5m])) > 0.5
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: A rate limiter denies more than half of all requests.
          runbook_url: https://github.com/redispatterns/redispatterns/blob/main/docs/metrics.md#redispatternsmostrequestsdenied
