# Run with: promtool test rules alerts_test.yml
rule_files: [alerts.yml]
evaluation_interval: 1m

tests:
  - name: a lasting share of bad inputs, which then ends
    interval: 1m
    input_series:
      - {series: 'goferry_inputs_total{goferry_name="broken", goferry_input_bad="true"}', values: 0+20x30 600+0x30}
      - {series: 'goferry_inputs_total{goferry_name="broken", goferry_input_bad="false"}', values: 0+980x60}
      - {series: 'goferry_inputs_total{goferry_name="busy", goferry_input_bad="true"}', values: 0+500x60}
      - {series: 'goferry_inputs_total{goferry_name="busy", goferry_input_bad="false"}', values: 0+99500x60}
    promql_expr_test:
      - &firing
        expr: count by (goferry_name) (ALERTS{alertname="BadInputs", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{goferry_name="broken"}', value: 1}]
      - expr: ALERTS{alertname="BadInputs"}
        eval_time: 36m
        exp_samples: []

  - name: a quiet system that refuses every input
    interval: 1m
    input_series:
      - {series: 'goferry_inputs_total{goferry_name="broken", goferry_input_bad="true"}', values: 0+1x60}
      - {series: 'goferry_inputs_total{goferry_name="broken", goferry_input_bad="false"}', values: 0+0x60}
    promql_expr_test: [*firing]

  - name: one bad request, and later a burst, on an idle system
    interval: 1m
    input_series:
      - {series: 'goferry_inputs_total{goferry_input_bad="true"}', values: 0+0x5 1+0x25 1000+0x30}
      - {series: 'goferry_inputs_total{goferry_input_bad="false"}', values: 0+0x60}
    promql_expr_test:
      - expr: count by (alertstate) (count_over_time(ALERTS{alertname="BadInputs"}[1h]))
        eval_time: 1h
        exp_samples: [{labels: '{alertstate="pending"}', value: 1}]
