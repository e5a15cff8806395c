# A failover raises its ticket even if no attempt fails and no breaker opens.
rule_files: [rules.yaml]
evaluation_interval: 5s
tests:
  - interval: 5s
    input_series:
      - series: 'murmuration_service_impact_ratio{instance="10.0.0.1:6060",murmuration_service="payments",murmuration_impact="succeeding"}'
        values: '1x30'
      - series: 'murmuration_service_impact_ratio{instance="10.0.0.1:6060",murmuration_service="payments",murmuration_impact="failing"}'
        values: '0x30'
      - series: 'murmuration_endpoint_unhealthy{instance="10.0.0.1:6060",murmuration_service="payments",murmuration_endpoint="eu",murmuration_cause="health_check",murmuration_decided_by="local"}'
        values: '1x30'
      - series: 'murmuration_endpoint_serving{instance="10.0.0.1:6060",murmuration_service="payments",murmuration_endpoint="eu"}'
        values: '0x30'
      - series: 'murmuration_endpoint_serving{instance="10.0.0.1:6060",murmuration_service="payments",murmuration_endpoint="us"}'
        values: '1x30'
    alert_rule_test:
      - eval_time: 1m
        alertname: MurmurationFailedOver
      - eval_time: 2m
        alertname: MurmurationFailedOver
        exp_alerts:
          - exp_labels: {severity: ticket, murmuration_service: payments, murmuration_endpoint: eu}
            exp_annotations:
              summary: "payments: eu is failing the health check; calls go to us and succeed"
  - interval: 5s
    input_series:
      - series: 'murmuration_service_impact_ratio{instance="10.0.0.1:6060",murmuration_service="payments",murmuration_impact="succeeding"}'
        values: '1x30'
      - series: 'murmuration_service_impact_ratio{instance="10.0.0.1:6060",murmuration_service="payments",murmuration_impact="failing"}'
        values: '0x30'
      - series: 'murmuration_endpoint_unhealthy{instance="10.0.0.1:6060",murmuration_service="payments",murmuration_endpoint="eu",murmuration_cause="throttling",murmuration_decided_by="local"}'
        values: '1x30'
      - series: 'murmuration_endpoint_serving{instance="10.0.0.1:6060",murmuration_service="payments",murmuration_endpoint="eu"}'
        values: '0x30'
      - series: 'murmuration_endpoint_serving{instance="10.0.0.1:6060",murmuration_service="payments",murmuration_endpoint="us"}'
        values: '1x30'
    alert_rule_test:
      - eval_time: 1m
        alertname: MurmurationFailedOver
      - eval_time: 2m
        alertname: MurmurationFailedOver
        exp_alerts:
          - exp_labels: {severity: ticket, murmuration_service: payments, murmuration_endpoint: eu}
            exp_annotations:
              summary: "payments: eu is throttling all requests; calls go to us and succeed"
  - interval: 1m
    input_series:
      - series: 'murmuration_endpoint_active_ratio{instance="10.0.0.1:6060",murmuration_service="db",murmuration_endpoint="eu",murmuration_switch_reason="failure"}'
        values: '0x70'
      - series: 'murmuration_endpoint_active_ratio{instance="10.0.0.1:6060",murmuration_service="db",murmuration_endpoint="us",murmuration_switch_reason="failure"}'
        values: '1x70'
      - series: 'murmuration_failover_since_seconds{instance="10.0.0.1:6060",murmuration_service="db"}'
        values: '0x70'
    alert_rule_test:
      - eval_time: 2m
        alertname: MurmurationSwitchedOver
        exp_alerts:
          - exp_labels: {severity: ticket, murmuration_service: db, murmuration_endpoint: us}
            exp_annotations:
              summary: "db has switched to us, because the previous endpoint failed its calls or its health check"
      - eval_time: 61m
        alertname: MurmurationSwitchedOver
