# Three services lose 7, 2 and 0.5 % of their calls to 429, which the histogram counts as successes.
# Their caller has no cluster.
rule_files: [rules.yaml]
evaluation_interval: 5s
tests:
  - interval: 5s
    input_series:
      - {series: 'murmuration_service_impact_ratio{instance="a",murmuration_impact="succeeding",murmuration_service="half"}', values: '1x200'}
      - {series: 'murmuration_client_call_duration_seconds_count{instance="a",murmuration_service="seven"}', values: '0+200x200'}
      - {series: 'murmuration_client_call_duration_seconds_count{instance="a",murmuration_service="two"}', values: '0+200x200'}
      - {series: 'murmuration_client_call_duration_seconds_count{instance="a",murmuration_service="half"}', values: '0+200x200'}
      - {series: 'murmuration_client_call_failure_total{instance="a",error_type="429",murmuration_service="seven"}', values: '0+14x200'}
      - {series: 'murmuration_client_call_failure_total{instance="a",error_type="429",murmuration_service="two"}', values: '0+4x200'}
      - {series: 'murmuration_client_call_failure_total{instance="a",error_type="429",murmuration_service="half"}', values: '0+1x200'}
    promql_expr_test:
      - eval_time: 3m
        expr: count by (alertname, murmuration_service) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="MurmurationSomeCallsFail",murmuration_service="seven"}', value: 1}
      - eval_time: 15m
        expr: count by (alertname, murmuration_service) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="MurmurationSomeCallsFail",murmuration_service="seven"}', value: 1}
          - {labels: '{alertname="MurmurationFewCallsFail",murmuration_service="two"}', value: 1}
