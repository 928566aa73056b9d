# promtool test rules alerts_day_test.yml
# A day in steps of a minute would take long, so this file has one value an hour.
rule_files: [alerts.yml]
evaluation_interval: 1h

tests:
  - name: the alert for a service that is gone ends after a day
    interval: 1h
    input_series:
      - series: up{job="bruit", instance="a"}
        values: 1x27
      - series: bruit_service_instances{job="bruit", instance="a", service="pay", health="passing"}
        values: 1 1 0 stale
    alert_rule_test:
      - alertname: BruitServiceDown
        eval_time: 24h
        exp_alerts:
          - exp_labels: {job: bruit, service: pay, severity: critical}
            exp_annotations:
              summary: All instances of pay are critical or gone.
      - {alertname: BruitServiceDown, eval_time: 26h}
