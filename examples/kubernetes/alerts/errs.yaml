# Four members call a service that fails a quarter of its requests with 503 for a minute, which retries mask. They are replaced from second 105 on.
# Recorded by go test -run TestOutages -record ../kubernetes/alerts in examples/observe.
rule_files: [rules.yaml]
evaluation_interval: 5s
tests:
  - interval: 1s
    input_series:
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.0:6060",error_type="503",murmuration_service="errs"}'
        values: '_x40 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.0:6060",error_type="budget_exhausted",murmuration_service="errs"}'
        values: '_x60 1 _x4 3 _x4 3 _x4 3 _x4 3 _x4 3 _x4 4 _x4 4 _x4 4 _x4 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.0:6060",murmuration_service="errs"}'
        values: '_x5 23 _x4 40 _x4 57 _x4 74 _x4 86 _x4 104 _x4 121 _x4 136 _x4 149 _x4 172 _x4 182 _x4 198 _x4 211 _x4 231 _x4 241 _x4 256 _x4 268 _x4 282 _x4 291 _x4 307 _x4 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.1:6060",error_type="budget_exhausted",murmuration_service="errs"}'
        values: '_x36 1 _x4 2 _x4 2 _x4 3 _x4 3 _x4 4 _x4 4 _x4 4 _x4 5 _x4 5 _x4 5 _x4 5 _x4 5 _x4 5 _x4 5 _x4 5 _x1 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.1:6060",murmuration_service="errs"}'
        values: '_x1 5 _x4 13 _x4 28 _x4 44 _x4 56 _x4 69 _x4 79 _x4 98 _x4 110 _x4 133 _x4 141 _x4 152 _x4 167 _x4 182 _x4 196 _x4 208 _x4 221 _x4 232 _x4 247 _x4 265 _x4 282 _x4 288 _x4 304 _x1 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.2:6060",error_type="503",murmuration_service="errs"}'
        values: '_x42 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x3 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.2:6060",error_type="budget_exhausted",murmuration_service="errs"}'
        values: '_x42 1 _x4 1 _x4 1 _x4 1 _x4 2 _x4 4 _x4 4 _x4 4 _x4 4 _x4 4 _x4 4 _x4 4 _x4 4 _x4 4 _x4 4 _x4 4 _x3 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.2:6060",murmuration_service="errs"}'
        values: '_x2 7 _x4 20 _x4 39 _x4 47 _x4 66 _x4 82 _x4 95 _x4 111 _x4 120 _x4 131 _x4 151 _x4 159 _x4 172 _x4 185 _x4 198 _x4 211 _x4 230 _x4 255 _x4 268 _x4 283 _x4 300 _x4 312 _x4 321 _x4 343 _x3 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.3:6060",error_type="budget_exhausted",murmuration_service="errs"}'
        values: '_x48 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 3 _x4 3 _x4 3 _x4 3 _x4 3 _x4 3 _x4 3 _x4 3 _x4 3 _x4 3 _x4 3 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.3:6060",murmuration_service="errs"}'
        values: '_x3 5 _x4 20 _x4 38 _x4 58 _x4 72 _x4 92 _x4 113 _x4 125 _x4 146 _x4 152 _x4 158 _x4 183 _x4 201 _x4 220 _x4 240 _x4 248 _x4 262 _x4 277 _x4 289 _x4 303 _x4 318 _x4 335 _x4 351 _x4 364 _x4 379 _x4 385 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.4:6060",murmuration_service="errs"}'
        values: '_x110 11 _x4 29 _x4 48 _x4 58 _x4 75 _x4 96 _x4 106 _x4 119'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.5:6060",murmuration_service="errs"}'
        values: '_x116 15 _x4 38 _x4 49 _x4 67 _x4 83 _x4 96 _x4 116'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.6:6060",murmuration_service="errs"}'
        values: '_x122 5 _x4 16 _x4 25 _x4 37 _x4 54 _x4 72'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.7:6060",murmuration_service="errs"}'
        values: '_x133 14 _x4 22 _x4 29 _x4 42'
      - series: 'murmuration_endpoint_phi_ratio{instance="10.0.0.0:6060",murmuration_endpoint="errs-0",murmuration_service="errs"}'
        values: '_x5 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 stale'
      - series: 'murmuration_endpoint_phi_ratio{instance="10.0.0.1:6060",murmuration_endpoint="errs-0",murmuration_service="errs"}'
        values: '_x1 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x1 stale'
      - series: 'murmuration_endpoint_phi_ratio{instance="10.0.0.2:6060",murmuration_endpoint="errs-0",murmuration_service="errs"}'
        values: '_x2 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x3 stale'
      - series: 'murmuration_endpoint_phi_ratio{instance="10.0.0.3:6060",murmuration_endpoint="errs-0",murmuration_service="errs"}'
        values: '_x3 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 stale'
      - series: 'murmuration_endpoint_phi_ratio{instance="10.0.0.4:6060",murmuration_endpoint="errs-0",murmuration_service="errs"}'
        values: '_x110 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1'
      - series: 'murmuration_endpoint_phi_ratio{instance="10.0.0.5:6060",murmuration_endpoint="errs-0",murmuration_service="errs"}'
        values: '_x116 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1'
      - series: 'murmuration_endpoint_phi_ratio{instance="10.0.0.6:6060",murmuration_endpoint="errs-0",murmuration_service="errs"}'
        values: '_x122 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1'
      - series: 'murmuration_endpoint_phi_ratio{instance="10.0.0.7:6060",murmuration_endpoint="errs-0",murmuration_service="errs"}'
        values: '_x133 1 _x4 1 _x4 1 _x4 1'
    promql_expr_test:
      - eval_time: 2m30s # no alert fired in this range
        expr: last_over_time(ALERTS{alertstate="firing"}[2m30s])
