# Four members call a service that has capacity for half of its calls for a minute. They are replaced from second 105 on.
# Recorded by go test -run TestOutages -record ../kubernetes/alerts in examples/observe.
rule_files: [rules.yaml]
evaluation_interval: 5s
tests:
  - interval: 1s
    input_series:
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.0:6060",error_type="breaker_open",murmuration_service="overloaded"}'
        values: '_x35 4 _x4 13 _x4 15 _x4 27 _x4 37 _x4 44 _x4 49 _x4 63 _x4 76 _x4 85 _x4 97 _x4 104 _x4 111 _x4 111 _x4 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.0:6060",error_type="retries_off",murmuration_service="overloaded"}'
        values: '_x35 7 _x4 8 _x4 12 _x4 12 _x4 12 _x4 12 _x4 12 _x4 12 _x4 12 _x4 12 _x4 12 _x4 12 _x4 12 _x4 12 _x4 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.0:6060",murmuration_service="overloaded"}'
        values: '_x5 13 _x4 22 _x4 40 _x4 64 _x4 81 _x4 108 _x4 111 _x4 112 _x4 113 _x4 118 _x4 126 _x4 131 _x4 135 _x4 142 _x4 147 _x4 149 _x4 155 _x4 163 _x4 168 _x4 180 _x4 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.1:6060",error_type="breaker_open",murmuration_service="overloaded"}'
        values: '_x36 10 _x4 20 _x4 29 _x4 39 _x4 49 _x4 60 _x4 70 _x4 76 _x4 88 _x4 103 _x4 112 _x4 123 _x4 127 _x4 127 _x4 127 _x4 127 _x1 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.1:6060",error_type="retries_off",murmuration_service="overloaded"}'
        values: '_x36 9 _x4 10 _x4 16 _x4 16 _x4 16 _x4 16 _x4 16 _x4 16 _x4 16 _x4 16 _x4 16 _x4 16 _x4 16 _x4 16 _x4 16 _x4 16 _x1 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.1:6060",murmuration_service="overloaded"}'
        values: '_x1 4 _x4 11 _x4 36 _x4 45 _x4 56 _x4 67 _x4 77 _x4 78 _x4 82 _x4 83 _x4 91 _x4 99 _x4 107 _x4 114 _x4 115 _x4 119 _x4 124 _x4 129 _x4 138 _x4 148 _x4 160 _x4 171 _x4 185 _x1 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.2:6060",error_type="breaker_open",murmuration_service="overloaded"}'
        values: '_x37 6 _x4 11 _x4 27 _x4 37 _x4 42 _x4 48 _x4 56 _x4 65 _x4 81 _x4 90 _x4 100 _x4 110 _x4 113 _x4 113 _x4 113 _x4 113 _x4 113 _x3 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.2:6060",error_type="retries_off",murmuration_service="overloaded"}'
        values: '_x37 7 _x4 12 _x4 14 _x4 14 _x4 14 _x4 14 _x4 14 _x4 14 _x4 14 _x4 14 _x4 14 _x4 14 _x4 14 _x4 14 _x4 14 _x4 14 _x4 14 _x3 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.2:6060",murmuration_service="overloaded"}'
        values: '_x2 8 _x4 17 _x4 31 _x4 49 _x4 64 _x4 79 _x4 90 _x4 90 _x4 93 _x4 98 _x4 104 _x4 108 _x4 111 _x4 116 _x4 120 _x4 125 _x4 129 _x4 135 _x4 140 _x4 152 _x4 167 _x4 189 _x4 208 _x4 228 _x3 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.3:6060",error_type="breaker_open",murmuration_service="overloaded"}'
        values: '_x38 13 _x4 15 _x4 28 _x4 34 _x4 42 _x4 51 _x4 61 _x4 74 _x4 89 _x4 100 _x4 113 _x4 123 _x4 124 _x4 124 _x4 124 _x4 124 _x4 124 _x4 124 _x4 124 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.3:6060",error_type="retries_off",murmuration_service="overloaded"}'
        values: '_x33 1 _x4 5 _x4 12 _x4 13 _x4 13 _x4 13 _x4 13 _x4 13 _x4 13 _x4 13 _x4 13 _x4 13 _x4 13 _x4 13 _x4 13 _x4 13 _x4 13 _x4 13 _x4 13 _x4 13 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.3:6060",murmuration_service="overloaded"}'
        values: '_x3 8 _x4 20 _x4 38 _x4 51 _x4 72 _x4 81 _x4 87 _x4 87 _x4 90 _x4 94 _x4 99 _x4 106 _x4 113 _x4 120 _x4 124 _x4 129 _x4 135 _x4 143 _x4 151 _x4 167 _x4 189 _x4 198 _x4 211 _x4 227 _x4 240 _x4 254 stale'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.4:6060",murmuration_service="overloaded"}'
        values: '_x110 17 _x4 35 _x4 51 _x4 70 _x4 82 _x4 96 _x4 112 _x4 122'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.5:6060",murmuration_service="overloaded"}'
        values: '_x116 9 _x4 24 _x4 42 _x4 58 _x4 72 _x4 88 _x4 101'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.6:6060",murmuration_service="overloaded"}'
        values: '_x122 4 _x4 18 _x4 33 _x4 56 _x4 75 _x4 91'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.7:6060",murmuration_service="overloaded"}'
        values: '_x133 15 _x4 40 _x4 59 _x4 67'
      - series: 'murmuration_endpoint_phi_ratio{instance="10.0.0.0:6060",murmuration_endpoint="overloaded-0",murmuration_service="overloaded"}'
        values: '_x5 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 0.10000762951094835 _x4 0.6554360265506981 _x4 0.10000762951094835 _x4 0.42357518883039597 _x4 0.42357518883039597 _x4 0.42357518883039597 _x4 0.42357518883039597 _x4 0.2964980544747082 _x4 0.26999313344014647 _x4 0.3600061036087587 _x4 0.4 _x4 0.4067750057221332 _x4 0.9333333333333333 _x4 1 _x4 stale'
      - series: 'murmuration_endpoint_phi_ratio{instance="10.0.0.1:6060",murmuration_endpoint="overloaded-0",murmuration_service="overloaded"}'
        values: '_x1 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 0.10000762951094835 _x4 1 _x4 0.42357518883039597 _x4 0.42357518883039597 _x4 0.42357518883039597 _x4 0.42357518883039597 _x4 0.2964980544747082 _x4 0.2964980544747082 _x4 0.2571450370031281 _x4 0.3600061036087587 _x4 0.4 _x4 0.4067750057221332 _x4 1 _x4 1 _x4 1 _x4 1 _x1 stale'
      - series: 'murmuration_endpoint_phi_ratio{instance="10.0.0.2:6060",murmuration_endpoint="overloaded-0",murmuration_service="overloaded"}'
        values: '_x2 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 0.10000762951094835 _x4 1 _x4 0.42357518883039597 _x4 0.42357518883039597 _x4 0.42357518883039597 _x4 0.42357518883039597 _x4 0.2964980544747082 _x4 0.2964980544747082 _x4 0.18899824521248187 _x4 0.4 _x4 0.4 _x4 0.4166018158236057 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x3 stale'
      - series: 'murmuration_endpoint_phi_ratio{instance="10.0.0.3:6060",murmuration_endpoint="overloaded-0",murmuration_service="overloaded"}'
        values: '_x3 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 0.2813916227969787 _x4 0.10000762951094835 _x4 0.3461356527046616 _x4 0.42357518883039597 _x4 0.42357518883039597 _x4 0.42357518883039597 _x4 0.42357518883039597 _x4 0.2964980544747082 _x4 0.2964980544747082 _x4 0.18899824521248187 _x4 0.4 _x4 0.40408941786831465 _x4 0.6666666666666666 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 stale'
      - series: 'murmuration_endpoint_phi_ratio{instance="10.0.0.4:6060",murmuration_endpoint="overloaded-0",murmuration_service="overloaded"}'
        values: '_x110 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1'
      - series: 'murmuration_endpoint_phi_ratio{instance="10.0.0.5:6060",murmuration_endpoint="overloaded-0",murmuration_service="overloaded"}'
        values: '_x116 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1'
      - series: 'murmuration_endpoint_phi_ratio{instance="10.0.0.6:6060",murmuration_endpoint="overloaded-0",murmuration_service="overloaded"}'
        values: '_x122 1 _x4 1 _x4 1 _x4 1 _x4 1 _x4 1'
      - series: 'murmuration_endpoint_phi_ratio{instance="10.0.0.7:6060",murmuration_endpoint="overloaded-0",murmuration_service="overloaded"}'
        values: '_x133 1 _x4 1 _x4 1 _x4 1'
    promql_expr_test:
      - eval_time: 1m0s # half a minute after it began
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="MurmurationCallsFail"}', value: 1}
          - {labels: '{alertname="MurmurationEndpointDimmed"}', value: 1}
      - eval_time: 2m30s # no alert fired in this range
        expr: last_over_time(ALERTS{alertstate="firing"}[45s])
