# The summaries of pages name a downstream dependency only if most failed responses name the same one.
rule_files: [rules.yaml]
evaluation_interval: 5s
tests:
  - interval: 5s
    input_series:
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.1:6060",murmuration_service="orders"}'
        values: '0+50x30'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.1:6060",murmuration_service="orders",error_type="503"}'
        values: '0+50x30'
      - series: 'murmuration_endpoint_phi_ratio{instance="10.0.0.1:6060",murmuration_service="orders",murmuration_endpoint="a"}'
        values: '0.5x30'
      - series: 'murmuration_endpoint_phi_ratio{instance="10.0.0.1:6060",murmuration_service="orders",murmuration_endpoint="c"}'
        values: '0.5x30'
      - series: 'murmuration_endpoint_phi_ratio{instance="10.0.0.1:6060",murmuration_service="search",murmuration_endpoint="b"}'
        values: '0.5x30'
      - series: 'murmuration_endpoint_because_ratio{instance="10.0.0.1:6060",murmuration_service="orders",murmuration_because="payments > ledger"}'
        values: '0.9x30'
      - series: 'murmuration_endpoint_because_ratio{instance="10.0.0.1:6060",murmuration_service="orders",murmuration_because="own"}'
        values: '0.1x30'
      - series: 'murmuration_endpoint_because_ratio{instance="10.0.0.1:6060",murmuration_service="search",murmuration_because="stock"}'
        values: '1x30'
      - series: 'murmuration_endpoint_because_ratio{instance="10.0.0.2:6060",murmuration_service="search",murmuration_because="own"}'
        values: '1x30'
    alert_rule_test:
      - eval_time: 1m
        alertname: MurmurationCallsFail
        exp_alerts:
          - exp_labels: {severity: page, murmuration_service: orders}
            exp_annotations:
              summary: "orders fails, because its calls to payments fail, and those of payments to ledger fail: look at ledger. 50 % of the calls to it failed, after all retries"
      - eval_time: 1m
        alertname: MurmurationEndpointDimmed
        exp_alerts:
          - exp_labels: {severity: page, murmuration_service: orders}
            exp_annotations:
              summary: "orders is throttled on 2 pods, because its calls to payments fail, and those of payments to ledger fail: look at ledger. Some calls to it are delayed or rejected"
          - exp_labels: {severity: page, murmuration_service: search}
            exp_annotations:
              summary: "search is throttled at b. Some calls to it are delayed or rejected"
  - interval: 5s # ejected pods
    input_series:
      - series: 'murmuration_endpoint_avoided{instance="10.0.0.1:6060",murmuration_service="orders",murmuration_fault="slow"}'
        values: '1x100'
      - series: 'murmuration_endpoint_avoided{instance="10.0.0.1:6060",murmuration_service="search",murmuration_fault="hangs"}'
        values: '2x100'
    alert_rule_test:
      - eval_time: 6m
        alertname: MurmurationEndpointAvoided
        exp_alerts:
          - exp_labels: {severity: ticket, murmuration_service: orders, murmuration_fault: slow}
            exp_annotations:
              summary: "orders is slow on 1 pod; calls go to the other pods"
          - exp_labels: {severity: ticket, murmuration_service: search, murmuration_fault: hangs}
            exp_annotations:
              summary: "search is unresponsive on 2 pods; calls go to the other pods"
  - interval: 5s # few calls, of which every tenth fails
    input_series:
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.1:6060",murmuration_service="orders"}'
        values: '0+4x100'
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.1:6060",murmuration_service="orders",error_type="503"}'
        values: '0 0 1 1 2 2 3 3 4 4 5 5 6 6 7 7 8 8 9 9 10 10 11 11 12 12 13 13 14 14 15 15 16 16 17 17 18 18 19 19 20 20 21 21 22 22 23 23 24 24 25 25 26 26 27 27 28 28 29 29 30 30'
    alert_rule_test:
      - eval_time: 3m
        alertname: MurmurationCallsFail
      - eval_time: 4m50s
        alertname: MurmurationSomeCallsFail
        exp_alerts:
          - exp_labels: {severity: page, murmuration_service: orders}
            exp_annotations:
              summary: "orders fails. 12 % of the calls to it failed, after all retries"
