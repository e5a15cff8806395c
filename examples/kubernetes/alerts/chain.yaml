# Recorded from a gateway that calls orders, and from a replica of orders, which calls payments. Payments is unresponsive from
# second 10 to 50. The page for orders must name payments, as the cause chain in its responses does.
rule_files: [rules.yaml]
evaluation_interval: 5s
tests:
  - interval: 5s
    input_series:
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.0:6060",error_type="503",murmuration_service="orders"}'
        values: '_ _ _ 21 56 79 109 155 187 220 257 269 276 276 276'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.0:6060",murmuration_service="orders"}'
        values: '42 79 126 148 152 157 161 167 169 175 179 206 249 283 326'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.10:6060",error_type="breaker_open",murmuration_service="payments"}'
        values: '_ _ _ 36 88 131 178 244 285 330 385 407 410 410 410'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.10:6060",error_type="budget_exhausted",murmuration_service="payments"}'
        values: '_ _ _ 9 9 9 9 9 9 9 9 9 9 9 9'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.10:6060",error_type="retries_off",murmuration_service="payments"}'
        values: '_ _ _ 23 29 34 39 46 51 56 62 64 64 64 64'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.10:6060",error_type="timeout",murmuration_service="payments"}'
        values: '_ _ _ 4 4 4 4 4 4 4 4 4 4 4 4'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.10:6060",murmuration_service="payments"}'
        values: '11 27 100 100 100 100 100 100 100 100 100 120 156 202 242'
      - series: 'murmuration_endpoint_because_ratio{instance="10.0.0.0:6060",murmuration_because="payments",murmuration_service="orders"}'
        values: '_ _ _ 1 1 1 1 1 1 1 1 1 1 1 stale'
      - series: 'murmuration_endpoint_phi_ratio{instance="10.0.0.0:6060",murmuration_endpoint="orders-0",murmuration_service="orders"}'
        values: '1 1 1 1 1 1 1 1 1 1 1 1 1 1 1'
      - series: 'murmuration_endpoint_phi_ratio{instance="10.0.0.0:6060",murmuration_endpoint="orders-1",murmuration_service="orders"}'
        values: '1 1 1 1 1 1 1 1 1 1 1 1 1 1 1'
      - series: 'murmuration_endpoint_phi_ratio{instance="10.0.0.10:6060",murmuration_endpoint="payments-0",murmuration_service="payments"}'
        values: '1 1 1 0.1000 0.1000 0.1000 0.1000 0.1000 0.1000 0.1000 0.1000 0.8075 1 1 1'
    alert_rule_test:
      - eval_time: 40s # half a minute after it began
        alertname: MurmurationCallsFail
        exp_alerts:
          - exp_labels: {severity: page, murmuration_service: orders}
            exp_annotations:
              summary: "orders fails, because its calls to payments fail: look at payments. 94 % of the calls to it failed, after all retries"
          - exp_labels: {severity: page, murmuration_service: payments}
            exp_annotations:
              summary: "payments fails. 100 % of the calls to it failed, after all retries"
      - eval_time: 65s
        alertname: MurmurationCallsFail
