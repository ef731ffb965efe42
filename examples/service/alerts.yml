# Alert rules for Prometheus. What to do about each is in docs/operations.md.
groups:
  - name: goferry
    rules:
      - alert: ViewLate
        expr: max(goferry_view_lag_seconds) > 60
        for: 1m
        annotations:
          summary: Statements lag behind postings by more than a minute.
      - alert: ViewParked
        expr: max(goferry_view_parked) > 0
        annotations:
          summary: Postings are parked after a day of permanent errors. Fix the cause, then unpark them.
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
          summary: Postings wait for more than five seconds before they are sent to the store.
