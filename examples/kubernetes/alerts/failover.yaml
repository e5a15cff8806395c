# A failover that works raises a ticket and no page. It pages once calls no longer succeed.
rule_files: [rules.yaml]
evaluation_interval: 5s
tests:
  - interval: 5s # eu is unresponsive throughout; from minute 3 on us is too
    input_series:
      - series: 'murmuration_service_impact_ratio{instance="10.0.0.1:6060",murmuration_service="payments",murmuration_impact="succeeding"}'
        values: '1x35 0x24'
      - series: 'murmuration_service_impact_ratio{instance="10.0.0.2:6060",murmuration_service="payments",murmuration_impact="succeeding"}'
        values: '1x35 0x24'
      - series: 'murmuration_service_impact_ratio{instance="10.0.0.1:6060",murmuration_service="payments",murmuration_impact="failing"}'
        values: '0x35 1x24'
      - series: 'murmuration_service_impact_ratio{instance="10.0.0.2:6060",murmuration_service="payments",murmuration_impact="failing"}'
        values: '0x35 1x24'
      - series: 'murmuration_endpoint_unhealthy{instance="10.0.0.1:6060",murmuration_service="payments",murmuration_endpoint="eu",murmuration_cause="unresponsive",murmuration_decided_by="cluster"}'
        values: '1x60'
      - series: 'murmuration_endpoint_unhealthy{instance="10.0.0.2:6060",murmuration_service="payments",murmuration_endpoint="eu",murmuration_cause="unresponsive",murmuration_decided_by="cluster"}'
        values: '1x60'
      - series: 'murmuration_endpoint_serving{instance="10.0.0.1:6060",murmuration_service="payments",murmuration_endpoint="eu"}'
        values: '0x60'
      - series: 'murmuration_endpoint_serving{instance="10.0.0.2:6060",murmuration_service="payments",murmuration_endpoint="eu"}'
        values: '0x60'
      - series: 'murmuration_endpoint_serving{instance="10.0.0.1:6060",murmuration_service="payments",murmuration_endpoint="us"}'
        values: '1x35 0x24'
      - series: 'murmuration_endpoint_serving{instance="10.0.0.2:6060",murmuration_service="payments",murmuration_endpoint="us"}'
        values: '1x35 0x24'
      - series: 'murmuration_endpoint_phi_ratio{instance="10.0.0.1:6060",murmuration_service="payments",murmuration_endpoint="eu"}'
        values: '0.06x60'
      - series: 'murmuration_endpoint_phi_ratio{instance="10.0.0.2:6060",murmuration_service="payments",murmuration_endpoint="eu"}'
        values: '0.06x60'
      - series: 'murmuration_endpoint_phi_ratio{instance="10.0.0.1:6060",murmuration_service="payments",murmuration_endpoint="us"}'
        values: '1x60'
      - series: 'murmuration_endpoint_phi_ratio{instance="10.0.0.2:6060",murmuration_service="payments",murmuration_endpoint="us"}'
        values: '1x60'
    promql_expr_test:
      - eval_time: 2m55s
        expr: last_over_time(ALERTS{severity="page"}[3m])
    alert_rule_test:
      - eval_time: 2m
        alertname: MurmurationFailedOver
        exp_alerts:
          - exp_labels: {severity: ticket, murmuration_service: payments, murmuration_endpoint: eu}
            exp_annotations:
              summary: "payments: eu is unresponsive; calls go to us and succeed"
      - eval_time: 3m30s
        alertname: MurmurationFailedOver
      - eval_time: 3m30s
        alertname: MurmurationEndpointDimmed
        exp_alerts:
          - exp_labels: {severity: page, murmuration_service: payments}
            exp_annotations:
              summary: "payments is throttled at eu. Some calls to it are delayed or rejected, as decided by the cluster"
  - interval: 5s # one of the pods behind a DNS name fails, which is for MurmurationEndpointAvoided
    input_series:
      - series: 'murmuration_service_impact_ratio{instance="10.0.0.1:6060",murmuration_service="payments",murmuration_impact="succeeding"}'
        values: '1x60'
      - series: 'murmuration_service_impact_ratio{instance="10.0.0.2:6060",murmuration_service="payments",murmuration_impact="succeeding"}'
        values: '1x60'
      - series: 'murmuration_endpoint_unhealthy{instance="10.0.0.1:6060",murmuration_service="payments",murmuration_endpoint="pods",murmuration_cause="failing",murmuration_decided_by="local"}'
        values: '1x60'
      - series: 'murmuration_endpoint_unhealthy{instance="10.0.0.2:6060",murmuration_service="payments",murmuration_endpoint="pods",murmuration_cause="failing",murmuration_decided_by="local"}'
        values: '1x60'
      - series: 'murmuration_endpoint_serving{instance="10.0.0.1:6060",murmuration_service="payments",murmuration_endpoint="pods"}'
        values: '3x60'
      - series: 'murmuration_endpoint_serving{instance="10.0.0.2:6060",murmuration_service="payments",murmuration_endpoint="pods"}'
        values: '3x60'
    promql_expr_test:
      - eval_time: 4m
        expr: ALERTS{alertname!="MurmurationNoMetrics"}
