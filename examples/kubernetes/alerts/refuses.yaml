# Four members call a service that fails every request with 503 for 45 s. They are replaced from second 105 on.
# Recorded by go test -run TestOutages -record ../kubernetes/alerts in examples/observe.
rule_files: [rules.yaml]
evaluation_interval: 5s
tests:
  - interval: 1s
    input_series:
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.0:6060",error_type="503",murmuration_service="refuses"}'
        values: '_x35 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.0:6060",error_type="budget_exhausted",murmuration_service="refuses"}'
        values: '_x35 3 _x4 3 _x4 3 _x4 3 _x4 3 _x4 3 _x4 3 _x4 3 _x4 3 _x4 3 _x4 3 _x4 3 _x4 3 _x4 3 _x4 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.0:6060",error_type="retries_off",murmuration_service="refuses"}'
        values: '_x35 10 _x4 29 _x4 45 _x4 61 _x4 80 _x4 92 _x4 111 _x4 122 _x4 133 _x4 133 _x4 133 _x4 133 _x4 133 _x4 133 _x4 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.0:6060",murmuration_service="refuses"}'
        values: '_x5 14 _x4 23 _x4 43 _x4 53 _x4 68 _x4 81 _x4 81 _x4 81 _x4 81 _x4 81 _x4 81 _x4 81 _x4 81 _x4 81 _x4 81 _x4 99 _x4 116 _x4 134 _x4 152 _x4 164 _x4 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.1:6060",error_type="503",murmuration_service="refuses"}'
        values: '_x31 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x1 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.1:6060",error_type="budget_exhausted",murmuration_service="refuses"}'
        values: '_x31 4 _x4 4 _x4 4 _x4 4 _x4 4 _x4 4 _x4 4 _x4 4 _x4 4 _x4 4 _x4 4 _x4 4 _x4 4 _x4 4 _x4 4 _x4 4 _x4 4 _x1 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.1:6060",error_type="retries_off",murmuration_service="refuses"}'
        values: '_x36 12 _x4 33 _x4 40 _x4 58 _x4 77 _x4 92 _x4 105 _x4 122 _x4 132 _x4 132 _x4 132 _x4 132 _x4 132 _x4 132 _x4 132 _x4 132 _x1 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.1:6060",murmuration_service="refuses"}'
        values: '_x1 1 _x4 17 _x4 37 _x4 51 _x4 66 _x4 74 _x4 89 _x4 89 _x4 89 _x4 89 _x4 89 _x4 89 _x4 89 _x4 89 _x4 89 _x4 89 _x4 98 _x4 118 _x4 136 _x4 154 _x4 176 _x4 189 _x4 199 _x1 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.2:6060",error_type="503",murmuration_service="refuses"}'
        values: '_x32 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x3 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.2:6060",error_type="budget_exhausted",murmuration_service="refuses"}'
        values: '_x32 3 _x4 3 _x4 3 _x4 3 _x4 3 _x4 3 _x4 3 _x4 3 _x4 3 _x4 3 _x4 3 _x4 3 _x4 3 _x4 3 _x4 3 _x4 3 _x4 3 _x4 3 _x3 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.2:6060",error_type="retries_off",murmuration_service="refuses"}'
        values: '_x32 3 _x4 22 _x4 34 _x4 47 _x4 64 _x4 77 _x4 87 _x4 106 _x4 121 _x4 130 _x4 130 _x4 130 _x4 130 _x4 130 _x4 130 _x4 130 _x4 130 _x4 130 _x3 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.2:6060",murmuration_service="refuses"}'
        values: '_x2 8 _x4 15 _x4 35 _x4 53 _x4 62 _x4 78 _x4 88 _x4 88 _x4 88 _x4 88 _x4 88 _x4 88 _x4 88 _x4 88 _x4 88 _x4 93 _x4 112 _x4 129 _x4 139 _x4 152 _x4 170 _x4 182 _x4 198 _x4 209 _x3 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.3:6060",error_type="503",murmuration_service="refuses"}'
        values: '_x33 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.3:6060",error_type="retries_off",murmuration_service="refuses"}'
        values: '_x33 2 _x4 24 _x4 45 _x4 59 _x4 80 _x4 91 _x4 101 _x4 119 _x4 131 _x4 138 _x4 138 _x4 138 _x4 138 _x4 138 _x4 138 _x4 138 _x4 138 _x4 138 _x4 138 _x4 138 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.3:6060",murmuration_service="refuses"}'
        values: '_x3 5 _x4 17 _x4 37 _x4 48 _x4 67 _x4 86 _x4 91 _x4 91 _x4 91 _x4 91 _x4 91 _x4 91 _x4 91 _x4 91 _x4 91 _x4 101 _x4 119 _x4 131 _x4 144 _x4 154 _x4 176 _x4 196 _x4 214 _x4 232 _x4 245 _x4 259 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.4:6060",murmuration_service="refuses"}'
        values: '_x110 16 _x4 36 _x4 50 _x4 75 _x4 91 _x4 102 _x4 112 _x4 129'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.5:6060",murmuration_service="refuses"}'
        values: '_x116 7 _x4 17 _x4 26 _x4 46 _x4 62 _x4 79 _x4 96'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.6:6060",murmuration_service="refuses"}'
        values: '_x127 14 _x4 23 _x4 39 _x4 63 _x4 78'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.7:6060",murmuration_service="refuses"}'
        values: '_x133 9 _x4 26 _x4 41 _x4 59'
      - series: 'murmuration_endpoint_phi_ratio{instance="10.0.0.0:6060",murmuration_endpoint="refuses-0",murmuration_service="refuses"}'
        values: '_x5 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 stale'
      - series: 'murmuration_endpoint_phi_ratio{instance="10.0.0.1:6060",murmuration_endpoint="refuses-0",murmuration_service="refuses"}'
        values: '_x1 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x1 stale'
      - series: 'murmuration_endpoint_phi_ratio{instance="10.0.0.2:6060",murmuration_endpoint="refuses-0",murmuration_service="refuses"}'
        values: '_x2 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x3 stale'
      - series: 'murmuration_endpoint_phi_ratio{instance="10.0.0.3:6060",murmuration_endpoint="refuses-0",murmuration_service="refuses"}'
        values: '_x3 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 stale'
      - series: 'murmuration_endpoint_phi_ratio{instance="10.0.0.4:6060",murmuration_endpoint="refuses-0",murmuration_service="refuses"}'
        values: '_x110 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1'
      - series: 'murmuration_endpoint_phi_ratio{instance="10.0.0.5:6060",murmuration_endpoint="refuses-0",murmuration_service="refuses"}'
        values: '_x116 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1'
      - series: 'murmuration_endpoint_phi_ratio{instance="10.0.0.6:6060",murmuration_endpoint="refuses-0",murmuration_service="refuses"}'
        values: '_x122 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1'
      - series: 'murmuration_endpoint_phi_ratio{instance="10.0.0.7:6060",murmuration_endpoint="refuses-0",murmuration_service="refuses"}'
        values: '_x133 1 _x4 1 _x4 1 _x4 1'
    promql_expr_test:
      - eval_time: 1m0s # half a minute after it began
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="MurmurationCallsFail"}', value: 1}
      - eval_time: 2m30s # no alert fired in this range
        expr: last_over_time(ALERTS{alertstate="firing"}[1m0s])
