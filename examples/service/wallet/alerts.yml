# Alert rules for Prometheus. What to do about each is in docs/operations.md and docs/service/README.md.
groups:
  - name: goferry
    rules:
      - alert: MessagesStuck
        expr: max by (goferry_name) (goferry_view_lag_seconds{goferry_view="goferry:messages"}) > 60
        for: 1m
        annotations:
          summary: A transfer or a refund has been in transit for more than a minute.
      - alert: ViewLate
        expr: max by (goferry_name, goferry_view) (goferry_view_lag_seconds{goferry_view!="goferry:messages"}) > 60
        for: 1m
        annotations:
          summary: A view or a subscription lags by more than a minute.
      - alert: LagUnknown
        expr: absent(goferry_view_lag_seconds)
        for: 2m
        annotations:
          summary: No instance can read the lag from the database, so the alerts above cannot fire.
      - alert: SweeperStuck
        expr: goferry_sweeper_stuck > 0
        for: 5m
        annotations:
          summary: A delivery or a scan of a sweeper ignores its deadline.
      - alert: StoreHangs
        expr: goferry_batch_oldest_seconds > 30
        annotations:
          summary: A store call has been in flight for more than 30 seconds.
      - alert: QueueLong
        expr: goferry_queue_oldest_wait_seconds > 5
        for: 1m
        annotations:
          summary: Commands wait for more than five seconds before they are sent to the store.
      - alert: WorkAbandoned
        expr: rate(goferry_batch_abandoned_total[1m]) > 0.5 * rate(goferry_batch_size_sum[1m])
        for: 1m
        annotations:
          summary: Most commands finish after their callers have left. The log names the limit to lower.
      - alert: StoreThrottles
        expr: rate(goferry_batch_throttled_total[1m]) > rate(goferry_batch_size_count[1m])
        for: 1m
        annotations:
          summary: The store rejects most attempts, because it is throttled, busy or down.
          description: >-
            Check that the store is up. If your own store has a quota, see docs/tuning.md#if-the-store-throttles.
      - alert: BatchesFail
        expr: rate(goferry_batch_failed_total[2m]) > 0.01 * rate(goferry_batch_size_count[2m])
        for: 5m
        annotations:
          summary: More than one batch in a hundred fails, and not because of a bad input.
      # It waits for longer than its range, so that one bad request on an idle system does not trip it.
      - alert: BadInputs
        expr: >
          sum without (goferry_input_bad) (rate(goferry_inputs_total{goferry_input_bad="true"}[5m]))
          > 0.01 * sum without (goferry_input_bad) (rate(goferry_inputs_total[5m]))
        for: 10m
        annotations:
          summary: More than one input in a hundred is refused as bad. Check that the fault lies with the clients.
      # Only a service with a retention policy has this metric. If Retention.Entries is less than a day, use that instead.
      - alert: RetentionBehind
        expr: max by (goferry_name) (goferry_retention_lag_seconds) > 86400
        for: 10m
        annotations:
          summary: Retention is more than a day behind, so the database keeps growing. The log says whether to raise Retention.Rate.
