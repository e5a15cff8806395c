# Four members call a service that is unresponsive for 45 s. They are replaced from second 105 on.
# Recorded by go test -run TestOutages -record ../kubernetes/alerts in examples/observe.
rule_files: [rules.yaml]
evaluation_interval: 5s
tests:
  - interval: 1s
    input_series:
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.0:6060",error_type="breaker_open",murmuration_service="hangs"}'
        values: '_x35 9 _x4 25 _x4 36 _x4 47 _x4 59 _x4 70 _x4 79 _x4 93 _x4 105 _x4 112 _x4 113 _x4 113 _x4 113 _x4 113 _x4 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.0:6060",error_type="budget_exhausted",murmuration_service="hangs"}'
        values: '_x35 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.0:6060",error_type="retries_off",murmuration_service="hangs"}'
        values: '_x35 7 _x4 8 _x4 10 _x4 11 _x4 12 _x4 14 _x4 14 _x4 16 _x4 17 _x4 18 _x4 18 _x4 18 _x4 18 _x4 18 _x4 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.0:6060",murmuration_service="hangs"}'
        values: '_x5 20 _x4 33 _x4 51 _x4 65 _x4 83 _x4 94 _x4 94 _x4 94 _x4 94 _x4 94 _x4 94 _x4 94 _x4 94 _x4 94 _x4 94 _x4 99 _x4 108 _x4 132 _x4 145 _x4 164 _x4 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.1:6060",error_type="breaker_open",murmuration_service="hangs"}'
        values: '_x36 12 _x4 23 _x4 33 _x4 46 _x4 55 _x4 70 _x4 76 _x4 90 _x4 110 _x4 115 _x4 115 _x4 115 _x4 115 _x4 115 _x4 115 _x4 115 _x1 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.1:6060",error_type="budget_exhausted",murmuration_service="hangs"}'
        values: '_x36 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x1 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.1:6060",error_type="retries_off",murmuration_service="hangs"}'
        values: '_x36 9 _x4 11 _x4 12 _x4 13 _x4 14 _x4 16 _x4 17 _x4 18 _x4 20 _x4 21 _x4 21 _x4 21 _x4 21 _x4 21 _x4 21 _x4 21 _x1 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.1:6060",error_type="timeout",murmuration_service="hangs"}'
        values: '_x36 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x1 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.1:6060",murmuration_service="hangs"}'
        values: '_x1 2 _x4 20 _x4 26 _x4 38 _x4 54 _x4 62 _x4 77 _x4 77 _x4 77 _x4 77 _x4 77 _x4 77 _x4 77 _x4 77 _x4 77 _x4 77 _x4 85 _x4 107 _x4 117 _x4 138 _x4 157 _x4 168 _x4 189 _x1 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.2:6060",error_type="breaker_open",murmuration_service="hangs"}'
        values: '_x37 13 _x4 23 _x4 47 _x4 67 _x4 80 _x4 94 _x4 107 _x4 117 _x4 138 _x4 138 _x4 139 _x4 139 _x4 139 _x4 139 _x4 139 _x4 139 _x4 139 _x3 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.2:6060",error_type="budget_exhausted",murmuration_service="hangs"}'
        values: '_x32 2 _x4 2 _x4 2 _x4 2 _x4 2 _x4 2 _x4 2 _x4 2 _x4 2 _x4 2 _x4 2 _x4 2 _x4 2 _x4 2 _x4 2 _x4 2 _x4 2 _x4 2 _x3 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.2:6060",error_type="retries_off",murmuration_service="hangs"}'
        values: '_x37 7 _x4 8 _x4 11 _x4 13 _x4 15 _x4 17 _x4 18 _x4 19 _x4 21 _x4 21 _x4 21 _x4 21 _x4 21 _x4 21 _x4 21 _x4 21 _x4 21 _x3 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.2:6060",murmuration_service="hangs"}'
        values: '_x2 2 _x4 15 _x4 34 _x4 44 _x4 63 _x4 85 _x4 95 _x4 95 _x4 95 _x4 95 _x4 95 _x4 95 _x4 95 _x4 95 _x4 95 _x4 96 _x4 109 _x4 116 _x4 125 _x4 139 _x4 147 _x4 167 _x4 182 _x4 201 _x3 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.3:6060",error_type="breaker_open",murmuration_service="hangs"}'
        values: '_x33 2 _x4 10 _x4 23 _x4 50 _x4 61 _x4 73 _x4 87 _x4 100 _x4 125 _x4 144 _x4 146 _x4 146 _x4 146 _x4 146 _x4 146 _x4 146 _x4 146 _x4 146 _x4 146 _x4 146 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.3:6060",error_type="retries_off",murmuration_service="hangs"}'
        values: '_x33 6 _x4 8 _x4 9 _x4 12 _x4 14 _x4 15 _x4 16 _x4 18 _x4 20 _x4 22 _x4 22 _x4 22 _x4 22 _x4 22 _x4 22 _x4 22 _x4 22 _x4 22 _x4 22 _x4 22 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.3:6060",murmuration_service="hangs"}'
        values: '_x3 3 _x4 17 _x4 28 _x4 40 _x4 52 _x4 72 _x4 74 _x4 74 _x4 74 _x4 74 _x4 74 _x4 74 _x4 74 _x4 74 _x4 74 _x4 76 _x4 90 _x4 102 _x4 121 _x4 130 _x4 145 _x4 157 _x4 172 _x4 188 _x4 208 _x4 224 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.4:6060",murmuration_service="hangs"}'
        values: '_x110 15 _x4 36 _x4 45 _x4 58 _x4 70 _x4 76 _x4 86 _x4 96'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.5:6060",murmuration_service="hangs"}'
        values: '_x116 9 _x4 24 _x4 38 _x4 58 _x4 70 _x4 85 _x4 97'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.6:6060",murmuration_service="hangs"}'
        values: '_x122 4 _x4 18 _x4 27 _x4 39 _x4 50 _x4 65'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.7:6060",murmuration_service="hangs"}'
        values: '_x133 12 _x4 26 _x4 46 _x4 57'
      - series: 'murmuration_endpoint_phi_ratio{instance="10.0.0.0:6060",murmuration_endpoint="hangs-0",murmuration_service="hangs"}'
        values: '_x5 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 0.10000762951094835 _x4 0.10000762951094835 _x4 0.10000762951094835 _x4 0.10000762951094835 _x4 0.10000762951094835 _x4 0.10000762951094835 _x4 0.10000762951094835 _x4 0.10000762951094835 _x4 0.10000762951094835 _x4 0.8593270771343556 _x4 0.9759975585564965 _x4 1 _x4 1 _x4 1 _x4 stale'
      - series: 'murmuration_endpoint_phi_ratio{instance="10.0.0.1:6060",murmuration_endpoint="hangs-0",murmuration_service="hangs"}'
        values: '_x1 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 0.10000762951094835 _x4 0.10000762951094835 _x4 0.10000762951094835 _x4 0.10000762951094835 _x4 0.10000762951094835 _x4 0.10000762951094835 _x4 0.10000762951094835 _x4 0.10000762951094835 _x4 0.10000762951094835 _x4 0.9074845502403296 _x4 0.9880979629205768 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x1 stale'
      - series: 'murmuration_endpoint_phi_ratio{instance="10.0.0.2:6060",murmuration_endpoint="hangs-0",murmuration_service="hangs"}'
        values: '_x2 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 0.10000762951094835 _x4 0.10000762951094835 _x4 0.10000762951094835 _x4 0.10000762951094835 _x4 0.10000762951094835 _x4 0.10000762951094835 _x4 0.10000762951094835 _x4 0.10000762951094835 _x4 0.4000457770656901 _x4 0.9279011215381094 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x3 stale'
      - series: 'murmuration_endpoint_phi_ratio{instance="10.0.0.3:6060",murmuration_endpoint="hangs-0",murmuration_service="hangs"}'
        values: '_x3 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 0.26170748455024034 _x4 0.10000762951094835 _x4 0.10000762951094835 _x4 0.10000762951094835 _x4 0.10000762951094835 _x4 0.10000762951094835 _x4 0.10000762951094835 _x4 0.10000762951094835 _x4 0.10000762951094835 _x4 0.7821164263370718 _x4 0.9408712901503014 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 stale'
      - series: 'murmuration_endpoint_phi_ratio{instance="10.0.0.4:6060",murmuration_endpoint="hangs-0",murmuration_service="hangs"}'
        values: '_x110 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1'
      - series: 'murmuration_endpoint_phi_ratio{instance="10.0.0.5:6060",murmuration_endpoint="hangs-0",murmuration_service="hangs"}'
        values: '_x116 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1'
      - series: 'murmuration_endpoint_phi_ratio{instance="10.0.0.6:6060",murmuration_endpoint="hangs-0",murmuration_service="hangs"}'
        values: '_x122 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1'
      - series: 'murmuration_endpoint_phi_ratio{instance="10.0.0.7:6060",murmuration_endpoint="hangs-0",murmuration_service="hangs"}'
        values: '_x133 1 _x4 1 _x4 1 _x4 1'
    promql_expr_test:
      - eval_time: 1m0s # half a minute after it began
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="MurmurationCallsFail"}', value: 1}
          - {labels: '{alertname="MurmurationEndpointDimmed"}', value: 1}
      - eval_time: 2m30s # no alert fired in this range
        expr: last_over_time(ALERTS{alertstate="firing"}[1m0s])
