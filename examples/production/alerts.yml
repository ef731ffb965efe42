# Alert rules for Prometheus. What to do about each is in docs/operations.md.
groups:
  - name: goferry
    rules:
      - alert: ViewLate
        expr: max(goferry_view_lag_seconds) > 60
        for: 1m
        annotations:
          summary: A view lags behind its inputs by more than a minute.
      - alert: LagUnknown
        expr: absent(goferry_view_lag_seconds)
        for: 2m
        annotations:
          summary: No instance can read the lag from the database, so ViewLate cannot fire.
      - alert: ViewParked
        expr: max(goferry_view_parked) > 0
        annotations:
          summary: Inputs are parked after a day of permanent errors. Fix the cause, then unpark them.
      - alert: SweeperStuck
        expr: goferry_sweeper_stuck > 0
        for: 5m
        annotations:
          summary: A resume attempt or a scan of the sweeper is stuck.
      - alert: StoreHangs
        expr: goferry_batch_oldest_seconds > 30
        annotations:
          summary: A store call has been in flight for more than 30 seconds.
      - alert: QueueLong
        expr: goferry_queue_oldest_wait_seconds > 5
        for: 1m
        annotations:
          summary: Inputs wait for more than five seconds before they are sent to the store.
      - alert: WorkAbandoned
        expr: rate(goferry_batch_abandoned_total[1m]) > 0.5 * rate(goferry_batch_size_sum[1m])
        for: 1m
        annotations:
          summary: Most inputs finish after their callers have left.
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
