# promtool test rules testdata/alerts_test.yml
# Each alert is quiet at first, fires for the job "shop" alone, and ends with its cause.
rule_files:
  - ../alerts.yml
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - series: 'redispatterns_session_events_total{job="shop",event="unavailable"}'
        values: 0x10 1+1x9 10x20
      - series: 'redispatterns_session_events_total{job="blip",event="unavailable"}'
        values: 0x10 50x30
      - series: 'redispatterns_session_events_total{job="healthy",event="started"}'
        values: 0+9x40
    alert_rule_test:
      - eval_time: 12m
        alertname: RedispatternsSessionsUnavailable
      - eval_time: 15m
        alertname: RedispatternsSessionsUnavailable
        exp_alerts:
          - exp_labels: {job: shop, severity: critical}
            exp_annotations:
              summary: Redis fails session loads or logins.
              runbook_url: https://github.com/redispatterns/redispatterns/blob/main/docs/metrics.md#redispatternssessionsunavailable
      - eval_time: 30m
        alertname: RedispatternsSessionsUnavailable

  - interval: 1m
    input_series:
      - series: 'redispatterns_ratelimit_errors_total{job="shop",limiter="api",cause="redis"}'
        values: 0x10 1+1x9 10x20
      - series: 'redispatterns_ratelimit_errors_total{job="healthy",limiter="api",cause="other"}'
        values: 0+9x40
    alert_rule_test:
      - eval_time: 12m
        alertname: RedispatternsRateLimitsUnavailable
      - eval_time: 15m
        alertname: RedispatternsRateLimitsUnavailable
        exp_alerts:
          - exp_labels: {job: shop, severity: critical, limiter: api}
            exp_annotations:
              summary: Redis does not decide for a rate limiter, so its failure policy does.
              runbook_url: https://github.com/redispatterns/redispatterns/blob/main/docs/metrics.md#redispatternsratelimitsunavailable
      - eval_time: 30m
        alertname: RedispatternsRateLimitsUnavailable

  - interval: 1m
    input_series:
      - series: 'redispatterns_lock_events_total{job="shop",event="failed"}'
        values: 0x10 1+1x9 10x20
      - series: 'redispatterns_lock_events_total{job="healthy",event="not_acquired"}'
        values: 0+9x40
    alert_rule_test:
      - eval_time: 12m
        alertname: RedispatternsLocksUnavailable
      - eval_time: 15m
        alertname: RedispatternsLocksUnavailable
        exp_alerts:
          - exp_labels: {job: shop, severity: critical}
            exp_annotations:
              summary: Redis fails to acquire, renew or release locks.
              runbook_url: https://github.com/redispatterns/redispatterns/blob/main/docs/metrics.md#redispatternslocksunavailable
      - eval_time: 30m
        alertname: RedispatternsLocksUnavailable

  - interval: 1m
    input_series:
      - series: 'redispatterns_session_events_total{job="shop",event="failed"}'
        values: 0x10 1+1x9 10x20
    alert_rule_test:
      - eval_time: 15m
        alertname: RedispatternsSessionUpkeepFailing
      - eval_time: 22m
        alertname: RedispatternsSessionUpkeepFailing
        exp_alerts:
          - exp_labels: {job: shop, severity: warning}
            exp_annotations:
              summary: Renewals or clean-ups of sessions keep failing.
              runbook_url: https://github.com/redispatterns/redispatterns/blob/main/docs/metrics.md#redispatternssessionupkeepfailing
      - eval_time: 35m
        alertname: RedispatternsSessionUpkeepFailing

  - interval: 1m
    input_series:
      - series: 'redispatterns_lock_events_total{job="shop",event="lost"}'
        values: 0x10 1x30
    alert_rule_test:
      - eval_time: 10m
        alertname: RedispatternsLockLost
      - eval_time: 12m
        alertname: RedispatternsLockLost
        exp_alerts:
          - exp_labels: {job: shop, severity: warning}
            exp_annotations:
              summary: A holder lost its lock before it released it.
              runbook_url: https://github.com/redispatterns/redispatterns/blob/main/docs/metrics.md#redispatternslocklost
      - eval_time: 25m
        alertname: RedispatternsLockLost

  - interval: 1m
    input_series:
      - series: 'redispatterns_lock_wait_seconds_bucket{job="shop",le="30"}'
        values: 0+1x40
      - series: 'redispatterns_lock_wait_seconds_bucket{job="shop",le="60"}'
        values: 0+5x20 101+1x19
      - series: 'redispatterns_lock_wait_seconds_bucket{job="shop",le="+Inf"}'
        values: 0+5x20 101+1x19
      - series: 'redispatterns_lock_wait_seconds_bucket{job="new leader",le="30"}'
        values: 0x40
      - series: 'redispatterns_lock_wait_seconds_bucket{job="new leader",le="60"}'
        values: 0x40
      - series: 'redispatterns_lock_wait_seconds_bucket{job="new leader",le="+Inf"}'
        values: 0x14 1x25
    alert_rule_test:
      - eval_time: 10m
        alertname: RedispatternsLockWaitsLong
      - eval_time: 18m
        alertname: RedispatternsLockWaitsLong
        exp_alerts:
          - exp_labels: {job: shop, severity: warning}
            exp_annotations:
              summary: A tenth of the callers wait over 30 seconds for a lock.
              runbook_url: https://github.com/redispatterns/redispatterns/blob/main/docs/metrics.md#redispatternslockwaitslong
      - eval_time: 35m
        alertname: RedispatternsLockWaitsLong

  - interval: 1m
    input_series:
      - series: 'redispatterns_ratelimit_decisions_total{job="shop",limiter="api",result="denied"}'
        values: 0+600x20 12000x19
      - series: 'redispatterns_ratelimit_decisions_total{job="shop",limiter="api",result="allowed"}'
        values: 0+60x40
      - series: 'redispatterns_ratelimit_decisions_total{job="quiet",limiter="login",result="denied"}'
        values: 0+5x40
      - series: 'redispatterns_ratelimit_decisions_total{job="busy",limiter="api",result="denied"}'
        values: 0+600x40
      - series: 'redispatterns_ratelimit_decisions_total{job="busy",limiter="api",result="allowed"}'
        values: 0+6000x40
    alert_rule_test:
      - eval_time: 10m
        alertname: RedispatternsMostRequestsDenied
      - eval_time: 18m
        alertname: RedispatternsMostRequestsDenied
        exp_alerts:
          - exp_labels: {job: shop, severity: warning, limiter: api}
            exp_annotations:
              summary: A rate limiter denies more than half of all requests.
              runbook_url: https://github.com/redispatterns/redispatterns/blob/main/docs/metrics.md#redispatternsmostrequestsdenied
      - eval_time: 35m
        alertname: RedispatternsMostRequestsDenied
