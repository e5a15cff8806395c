# The alerts about a service quote murmuration_root_cause. The tests of package otel do so with real members.
rule_files: [rules.yaml]
evaluation_interval: 5s
tests:
  - interval: 5s # the majority decides, and only a direct caller knows the cause
    input_series:
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.1:6060",murmuration_service="orders"}'
        values: '0+100x30'
      - series: 'murmuration_client_call_failure_total{instance="10.0.0.1:6060",murmuration_service="orders",error_type="503"}'
        values: '0+50x30'
      - series: 'murmuration_endpoint_phi_ratio{instance="10.0.0.1:6060",murmuration_service="orders",murmuration_endpoint="a"}'
        values: '0.5x30'
      - series: 'murmuration_endpoint_because_ratio{instance="10.0.0.1:6060",murmuration_service="orders",murmuration_because="payments"}'
        values: '1x30'
      - series: 'murmuration_root_cause{instance="10.0.0.1:6060",murmuration_service="orders",murmuration_culprit="bank",murmuration_culprit_kind="service",murmuration_culprit_service="bank"}'
        values: '1x30'
      - series: 'murmuration_root_cause{instance="10.0.0.2:6060",murmuration_service="orders",murmuration_culprit="bank",murmuration_culprit_kind="service",murmuration_culprit_service="bank"}'
        values: '1x30'
      - series: 'murmuration_root_cause{instance="10.0.0.3:6060",murmuration_service="orders",murmuration_culprit="orders",murmuration_culprit_kind="service",murmuration_culprit_service="orders",murmuration_cause="slow"}'
        values: '1x30'
      - series: 'murmuration_root_cause{instance="10.0.0.4:6060",murmuration_service="bank",murmuration_culprit="bank",murmuration_culprit_kind="service",murmuration_culprit_service="bank",murmuration_cause="throttling"}'
        values: '1x30'
    alert_rule_test:
      - eval_time: 1m
        alertname: MurmurationCallsFail
        exp_alerts:
          - exp_labels: {severity: page, murmuration_service: orders}
            exp_annotations:
              summary: 'orders fails, because bank is throttling requests: look at bank. 50 % of the calls to it failed, after all retries'
      - eval_time: 1m
        alertname: MurmurationEndpointDimmed
        exp_alerts:
          - exp_labels: {severity: page, murmuration_service: orders}
            exp_annotations:
              summary: 'orders is throttled at a, because bank is throttling requests: look at bank. Some calls to it are delayed or rejected'
  - interval: 5s # a program names itself
    input_series:
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.1:6060",murmuration_service="orders"}'
        values: '0+100x30'
      - series: 'murmuration_client_call_failure_total{instance="10.0.0.1:6060",murmuration_service="orders",error_type="503"}'
        values: '0+50x30'
      - series: 'murmuration_root_cause{instance="10.0.0.1:6060",murmuration_service="orders",murmuration_culprit="orders",murmuration_culprit_kind="service",murmuration_culprit_service="orders",murmuration_cause="short_of_cpu"}'
        values: '1x30'
    alert_rule_test:
      - eval_time: 1m
        alertname: MurmurationCallsFail
        exp_alerts:
          - exp_labels: {severity: page, murmuration_service: orders}
            exp_annotations:
              summary: 'orders fails, because orders is short of CPU: look at orders. 50 % of the calls to it failed, after all retries'
  - interval: 5s # only its sender knows of a flood
    input_series:
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.1:6060",murmuration_service="orders"}'
        values: '0+100x30'
      - series: 'murmuration_client_call_failure_total{instance="10.0.0.1:6060",murmuration_service="orders",error_type="503"}'
        values: '0+50x30'
      - series: 'murmuration_endpoint_phi_ratio{instance="10.0.0.1:6060",murmuration_service="orders",murmuration_endpoint="a"}'
        values: '0.5x30'
      - series: 'murmuration_root_cause{instance="10.0.0.1:6060",murmuration_service="orders",murmuration_culprit="orders",murmuration_culprit_kind="service",murmuration_culprit_service="orders",murmuration_cause="overloaded"}'
        values: '1x30'
      - series: 'murmuration_root_cause{instance="10.0.0.2:6060",murmuration_service="orders",murmuration_culprit="orders",murmuration_culprit_kind="service",murmuration_culprit_service="orders",murmuration_cause="overloaded"}'
        values: '1x30'
      - series: 'murmuration_root_cause{instance="10.0.0.3:6060",murmuration_service="orders",murmuration_culprit="orders",murmuration_culprit_kind="service",murmuration_culprit_service="orders",murmuration_cause="overloaded"}'
        values: '1x30'
      - series: 'murmuration_root_cause{instance="10.0.0.4:6060",murmuration_service="orders",murmuration_culprit="batch-7",murmuration_culprit_kind="flood",murmuration_culprit_service="orders",murmuration_cause="traffic_spike"}'
        values: '1x30'
    alert_rule_test:
      - eval_time: 1m
        alertname: MurmurationCallsFail
        exp_alerts:
          - exp_labels: {severity: page, murmuration_service: orders}
            exp_annotations:
              summary: 'orders fails, because batch-7 floods orders: look at batch-7. 50 % of the calls to it failed, after all retries'
      - eval_time: 1m
        alertname: MurmurationEndpointDimmed
        exp_alerts:
          - exp_labels: {severity: page, murmuration_service: orders}
            exp_annotations:
              summary: 'orders is throttled at a, because batch-7 floods orders: look at batch-7. Some calls to it are delayed or rejected'
  - interval: 5s # two faults at once
    input_series:
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.1:6060",murmuration_service="orders"}'
        values: '0+100x30'
      - series: 'murmuration_client_call_failure_total{instance="10.0.0.1:6060",murmuration_service="orders",error_type="503"}'
        values: '0+50x30'
      - series: 'murmuration_endpoint_phi_ratio{instance="10.0.0.1:6060",murmuration_service="orders",murmuration_endpoint="a"}'
        values: '0.5x30'
      - series: 'murmuration_root_cause{instance="10.0.0.1:6060",murmuration_service="orders",murmuration_culprit="10.0.1.5:8080",murmuration_culprit_kind="endpoint",murmuration_culprit_service="stock",murmuration_cause="slow"}'
        values: '1x30'
      - series: 'murmuration_root_cause{instance="10.0.0.1:6060",murmuration_service="stock",murmuration_culprit="10.0.1.5:8080",murmuration_culprit_kind="endpoint",murmuration_culprit_service="stock",murmuration_cause="slow"}'
        values: '1x30'
      - series: 'murmuration_root_cause{instance="10.0.0.1:6060",murmuration_service="orders",murmuration_culprit="payments",murmuration_culprit_kind="dependency",murmuration_culprit_service="payments",murmuration_cause="failing"}'
        values: '1x30'
    alert_rule_test:
      - eval_time: 1m
        alertname: MurmurationCallsFail
        exp_alerts:
          - exp_labels: {severity: page, murmuration_service: orders}
            exp_annotations:
              summary: 'orders fails, because an endpoint of stock is slow: look at 10.0.1.5:8080; also because a dependency of payments fails: look at payments. 50 % of the calls to it failed, after all retries'
      - eval_time: 1m
        alertname: MurmurationEndpointDimmed
        exp_alerts:
          - exp_labels: {severity: page, murmuration_service: orders}
            exp_annotations:
              summary: 'orders is throttled at a, because an endpoint of stock is slow: look at 10.0.1.5:8080; also because a dependency of payments fails: look at payments. Some calls to it are delayed or rejected'
  - interval: 5s # a root cause replaces an earlier one at once
    input_series:
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.1:6060",murmuration_service="orders"}'
        values: '0+100x30'
      - series: 'murmuration_client_call_failure_total{instance="10.0.0.1:6060",murmuration_service="orders",error_type="503"}'
        values: '0+50x30'
      - series: 'murmuration_endpoint_phi_ratio{instance="10.0.0.1:6060",murmuration_service="orders",murmuration_endpoint="a"}'
        values: '0.5x30'
      - series: 'murmuration_root_cause{instance="10.0.0.1:6060",murmuration_service="orders",murmuration_culprit="orders",murmuration_culprit_kind="service",murmuration_culprit_service="orders",murmuration_cause="slow"}'
        values: '1x10 stale'
      - series: 'murmuration_root_cause{instance="10.0.0.1:6060",murmuration_service="orders",murmuration_culprit="gateway (10.0.0.1:7960)",murmuration_culprit_kind="network_path",murmuration_culprit_service="orders",murmuration_cause="slow"}'
        values: '_x11 1x20'
    alert_rule_test:
      - eval_time: 1m
        alertname: MurmurationCallsFail
        exp_alerts:
          - exp_labels: {severity: page, murmuration_service: orders}
            exp_annotations:
              summary: 'orders fails, because the network path from gateway (10.0.0.1:7960) to orders is broken: look at gateway (10.0.0.1:7960). 50 % of the calls to it failed, after all retries'
      - eval_time: 1m
        alertname: MurmurationEndpointDimmed
        exp_alerts:
          - exp_labels: {severity: page, murmuration_service: orders}
            exp_annotations:
              summary: 'orders is throttled at a, because the network path from gateway (10.0.0.1:7960) to orders is broken: look at gateway (10.0.0.1:7960). Some calls to it are delayed or rejected'
  - interval: 5s # an exhausted quota
    input_series:
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.1:6060",murmuration_service="orders"}'
        values: '0+100x30'
      - series: 'murmuration_client_call_failure_total{instance="10.0.0.1:6060",murmuration_service="orders",error_type="503"}'
        values: '0+50x30'
      - series: 'murmuration_endpoint_phi_ratio{instance="10.0.0.1:6060",murmuration_service="orders",murmuration_endpoint="a"}'
        values: '0.5x30'
      - series: 'murmuration_root_cause{instance="10.0.0.1:6060",murmuration_service="orders",murmuration_culprit="plan",murmuration_culprit_kind="quota",murmuration_culprit_service="bank"}'
        values: '1x30'
    alert_rule_test:
      - eval_time: 1m
        alertname: MurmurationCallsFail
        exp_alerts:
          - exp_labels: {severity: page, murmuration_service: orders}
            exp_annotations:
              summary: 'orders fails, because the quota plan for bank is exhausted: look at plan. 50 % of the calls to it failed, after all retries'
      - eval_time: 1m
        alertname: MurmurationEndpointDimmed
        exp_alerts:
          - exp_labels: {severity: page, murmuration_service: orders}
            exp_annotations:
              summary: 'orders is throttled at a, because the quota plan for bank is exhausted: look at plan. Some calls to it are delayed or rejected'
  - interval: 5s # names stay text
    input_series:
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.1:6060",murmuration_service="orders"}'
        values: '0+100x30'
      - series: 'murmuration_client_call_failure_total{instance="10.0.0.1:6060",murmuration_service="orders",error_type="503"}'
        values: '0+50x30'
      - series: 'murmuration_endpoint_phi_ratio{instance="10.0.0.1:6060",murmuration_service="orders",murmuration_endpoint="a"}'
        values: '0.5x30'
      - series: 'murmuration_root_cause{instance="10.0.0.1:6060",murmuration_service="orders",murmuration_culprit="{{ .X }}\"} %d",murmuration_culprit_kind="service",murmuration_culprit_service="a\"}"}'
        values: '1x30'
    alert_rule_test:
      - eval_time: 1m
        alertname: MurmurationCallsFail
        exp_alerts:
          - exp_labels: {severity: page, murmuration_service: orders}
            exp_annotations:
              summary: 'orders fails, because a"} is failing: look at {{ .X }}"} %d. 50 % of the calls to it failed, after all retries'
      - eval_time: 1m
        alertname: MurmurationEndpointDimmed
        exp_alerts:
          - exp_labels: {severity: page, murmuration_service: orders}
            exp_annotations:
              summary: 'orders is throttled at a, because a"} is failing: look at {{ .X }}"} %d. Some calls to it are delayed or rejected'
  - interval: 5s # a low error rate, whose root cause shows only now and then
    input_series:
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.1:6060",murmuration_service="orders"}'
        values: '0+100x40'
      - series: 'murmuration_client_call_failure_total{instance="10.0.0.1:6060",murmuration_service="orders",error_type="503"}'
        values: '0+7x40'
      - series: 'murmuration_root_cause{instance="10.0.0.1:6060",murmuration_service="orders",murmuration_culprit="bank",murmuration_culprit_kind="service",murmuration_culprit_service="bank"}'
        values: '_x24 1x2 stale'
    alert_rule_test:
      - eval_time: 3m
        alertname: MurmurationSomeCallsFail
        exp_alerts:
          - exp_labels: {severity: page, murmuration_service: orders}
            exp_annotations:
              summary: 'orders fails, because bank is failing: look at bank. 7 % of the calls to it failed, after all retries'
  - interval: 5s # a lower one
    input_series:
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.1:6060",murmuration_service="orders"}'
        values: '0+100x140'
      - series: 'murmuration_client_call_failure_total{instance="10.0.0.1:6060",murmuration_service="orders",error_type="503"}'
        values: '0+2x140'
      - series: 'murmuration_root_cause{instance="10.0.0.1:6060",murmuration_service="orders",murmuration_culprit="bank",murmuration_culprit_kind="service",murmuration_culprit_service="bank"}'
        values: '_x100 1x2 stale'
    alert_rule_test:
      - eval_time: 11m
        alertname: MurmurationFewCallsFail
        exp_alerts:
          - exp_labels: {severity: ticket, murmuration_service: orders}
            exp_annotations:
              summary: 'orders fails, because bank is failing: look at bank. 2 % of the calls to it failed, after all retries'
  - interval: 5s # throttling that is too rare for a root cause
    input_series:
      - series: 'murmuration_client_call_duration_seconds_count{instance="10.0.0.1:6060",murmuration_service="orders"}'
        values: '0+100x40'
      - series: 'murmuration_client_call_failure_total{instance="10.0.0.1:6060",murmuration_service="orders",error_type="429"}'
        values: '0+7x40'
    alert_rule_test:
      - eval_time: 3m
        alertname: MurmurationSomeCallsFail
        exp_alerts:
          - exp_labels: {severity: page, murmuration_service: orders}
            exp_annotations:
              summary: 'orders fails. 7 % of the calls to it failed, after all retries, most of them with 429'
  - interval: 5s # a pod of orders recovers, and one of search fails again and again
    input_series:
      - series: 'murmuration_endpoint_avoided{instance="10.0.0.1:6060",murmuration_service="orders",murmuration_fault="fails"}'
        values: '1x6 0x80'
      - series: 'murmuration_endpoint_avoided{instance="10.0.0.1:6060",murmuration_service="orders",murmuration_fault="recovering"}'
        values: '_x7 1x80'
      - series: 'murmuration_endpoint_avoided{instance="10.0.0.1:6060",murmuration_service="search",murmuration_fault="fails"}'
        values: '1x5 0x5 1x5 0x5 1x5 0x5 1x5 0x5 1x5 0x5 1x5 0x5 1x5 0x5'
      - series: 'murmuration_endpoint_avoided{instance="10.0.0.1:6060",murmuration_service="search",murmuration_fault="recovering"}'
        values: 'stale _x5 1x5 stale _x5 1x5 stale _x5 1x5 stale _x5 1x5 stale _x5 1x5 stale _x5 1x5 stale _x5 1x5'
    alert_rule_test:
      - eval_time: 6m
        alertname: MurmurationEndpointAvoided
        exp_alerts:
          - exp_labels: {severity: ticket, murmuration_service: search, murmuration_fault: fails}
            exp_annotations:
              summary: 'search is failing on 1 pod; calls go to the other pods'
  - interval: 5s # one replica loses its path for half a minute, and another for good
    input_series:
      - series: 'murmuration_cluster_own_path{instance="a"}'
        values: '1x6 0x40'
      - series: 'murmuration_cluster_own_path{instance="b"}'
        values: '1x3 0x5 1x3 0x5 1x3 0x5 1x3 0x5'
    alert_rule_test:
      - eval_time: 2m5s
        alertname: MurmurationOwnPath
        exp_alerts:
          - exp_labels: {severity: ticket, instance: b}
            exp_annotations:
              summary: 'b cannot reach an endpoint that other replicas reach: check its network path'
