# promtool test rules alerts_test.yml
# The series have one value a minute. An entry without exp_alerts says that the alert is silent.
rule_files: [alerts.yml]

tests:
  - name: hosts that were replaced one by one are no partition
    interval: 1m
    input_series:
      - series: bruit_members{job="bruit", instance="a", state="failed"}
        values: 0+1x9
      - series: bruit_members{job="bruit", instance="a", state="alive"}
        values: 3x9
      - series: bruit_cut_off{job="bruit", instance="a"}
        values: 0x9
    alert_rule_test:
      - {alertname: BruitAgentCutOff, eval_time: 8m}

  - name: the view of one agent is no majority
    interval: 1m
    input_series:
      - {series: 'bruit_agent_info{job="bruit", instance="a"}', values: 1x9}
      - {series: 'bruit_agent_info{job="bruit", instance="b"}', values: 1x9}
      - {series: 'bruit_agent_info{job="bruit", instance="c"}', values: 1x9}
      - series: bruit_member_failed{job="bruit", instance="a", member="b", maintenance="false"}
        values: _ _ 1x8
      - series: bruit_cut_off{job="bruit", instance="a"}
        values: 0 0 1x8
      - series: bruit_member_failed{job="bruit", instance="b", member="a", maintenance="false"}
        values: _x6 1x4
      - series: bruit_member_failed{job="bruit", instance="c", member="a", maintenance="false"}
        values: _x6 1x4
    alert_rule_test:
      - {alertname: BruitAgentCutOff, eval_time: 2m}
      - alertname: BruitAgentCutOff
        eval_time: 3m
        exp_alerts:
          - exp_labels: {job: bruit, instance: a, severity: critical}
            exp_annotations:
              summary: This agent reaches at most half of the members. Check its network.
      - {alertname: BruitMemberFailed, eval_time: 6m}
      - alertname: BruitMemberFailed
        eval_time: 7m
        exp_alerts:
          - exp_labels: {job: bruit, member: a, severity: warning}
            exp_annotations:
              summary: The member a has failed. Run `bruit history a`.
  - name: a maintenance is no failure, and a dead host is one alert
    interval: 1m
    input_series:
      - {series: 'bruit_agent_info{job="bruit", instance="a"}', values: 1x9}
      - {series: 'bruit_member_failed{job="bruit", instance="a", member="b", maintenance="true"}', values: 1x9}
      - {series: 'bruit_instance_critical{job="bruit", instance="a", service="db", member="b", id="db", reason="maintenance"}', values: 1x9}
      - {series: 'bruit_instance_critical{job="bruit", instance="a", service="web", member="b", id="w1", reason="maintenance"}', values: 1x9}
      - {series: 'bruit_instance_critical{job="bruit", instance="a", service="web", member="c", id="w2", reason="member"}', values: 1x9}
      - {series: 'bruit_instance_critical{job="bruit", instance="a", service="web", member="d", id="w3", reason="check"}', values: 1x9}
      - {series: 'bruit_service_instances{job="bruit", instance="a", service="db", health="passing"}', values: 0x9}
      - {series: 'bruit_service_instances{job="bruit", instance="a", service="db", health="critical"}', values: 1x9}
      - {series: 'bruit_service_instances{job="bruit", instance="a", service="web", health="passing"}', values: 0x9}
      - {series: 'bruit_service_instances{job="bruit", instance="a", service="web", health="critical"}', values: 3x9}
      - {series: 'bruit_service_maintenance_instances{job="bruit", instance="a", service="db"}', values: 1x9}
      - {series: 'bruit_service_maintenance_instances{job="bruit", instance="a", service="web"}', values: 1x9}
    alert_rule_test:
      - {alertname: BruitMemberFailed, eval_time: 6m}
      - {alertname: BruitInstanceCritical, eval_time: 4m}
      - alertname: BruitInstanceCritical
        eval_time: 6m
        exp_alerts:
          - exp_labels: {job: bruit, service: web, member: d, id: w3, severity: warning}
            exp_annotations:
              summary: A check of w3 on d fails. Run `bruit history web`.
      - alertname: BruitServiceInMaintenance
        eval_time: 6m
        exp_alerts:
          - exp_labels: {job: bruit, service: db, severity: warning}
            exp_annotations:
              summary: All instances of db are in maintenance. Run `bruit maintenance`.
      - alertname: BruitServiceDown
        eval_time: 6m
        exp_alerts:
          - exp_labels: {job: bruit, service: web, severity: critical}
            exp_annotations:
              summary: All instances of web are critical or gone.
  - name: an instance with a warning still serves
    interval: 1m
    input_series:
      - series: bruit_service_instances{job="bruit", instance="a", service="web", health="passing"}
        values: 2 0x6
      - series: bruit_service_instances{job="bruit", instance="a", service="web", health="warning"}
        values: 0 1x3 0x2
      - series: bruit_service_instances{job="bruit", instance="a", service="web", health="critical"}
        values: 0 1x3 2x2
    alert_rule_test:
      - {alertname: BruitServiceDown, eval_time: 4m}
      - alertname: BruitServiceDown
        eval_time: 6m
        exp_alerts:
          - exp_labels: {job: bruit, service: web, severity: critical}
            exp_annotations:
              summary: All instances of web are critical or gone.
  - name: short trouble is ignored, and lasting trouble is not
    interval: 1m
    input_series:
      - series: up{job="bruit", instance="a"}
        values: 1 0 1 0x3
      - series: bruit_member_flaps_total{job="bruit", instance="a"}
        values: 0 1x9 2+1x5
      - series: bruit_health_score{job="bruit", instance="a"}
        values: 0 1x3 0 2x9
      - series: bruit_dropped_total{job="bruit", instance="a", reason="UNDECRYPTABLE"}
        values: 0 1x6 9+9x9
      - series: bruit_kv_full{job="bruit", instance="a"}
        values: 0 1 0x6
      - series: bruit_kv_disk_failed{job="bruit", instance="a"}
        values: 0x3 1x4
    alert_rule_test:
      - {alertname: BruitAgentDown, eval_time: 2m}
      - alertname: BruitAgentDown
        eval_time: 4m
        exp_alerts:
          - exp_labels: {job: bruit, instance: a, severity: warning}
            exp_annotations:
              summary: Prometheus cannot read this agent.
      - {alertname: BruitMembersFlap, eval_time: 10m}
      - alertname: BruitMembersFlap
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: bruit, severity: warning}
            exp_annotations:
              summary: Members fail and return. Run `bruit why`.
      - {alertname: BruitAgentSlow, eval_time: 7m}
      - alertname: BruitAgentSlow
        eval_time: 12m
        exp_alerts:
          - exp_labels: {job: bruit, instance: a, severity: warning}
            exp_annotations:
              summary: This agent loses packets or lacks CPU time.
      - {alertname: BruitWrongKey, eval_time: 7m}
      - alertname: BruitWrongKey
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: bruit, instance: a, severity: warning}
            exp_annotations:
              summary: This agent cannot decrypt some packets. Run `bruit keys -list`.
      - {alertname: BruitStoreRefusesWrites, eval_time: 2m}
      - alertname: BruitStoreRefusesWrites
        eval_time: 5m
        exp_alerts:
          - exp_labels: {job: bruit, instance: a, severity: critical}
            exp_annotations:
              summary: The store is full or its disk has failed. Run `bruit doctor`.

  - name: a service that is gone stays down until it is back, also if the agent restarts and forgets it
    interval: 1m
    input_series:
      - series: up{job="bruit", instance="a"}
        values: 1x12
      - series: bruit_service_instances{job="bruit", instance="a", service="pay", health="passing"}
        values: 1 1 0x4 stale
      - series: bruit_service_instances{job="bruit", instance="a", service="web", health="passing"}
        values: 1 1 0x4 stale _x2 1x2
    alert_rule_test:
      - {alertname: BruitServiceDown, eval_time: 2m}
      - alertname: BruitServiceDown
        eval_time: 9m
        exp_alerts:
          - &pay
            exp_labels: {job: bruit, service: pay, severity: critical}
            exp_annotations:
              summary: All instances of pay are critical or gone.
          - exp_labels: {job: bruit, service: web, severity: critical}
            exp_annotations:
              summary: All instances of web are critical or gone.
      - {alertname: BruitServiceDown, eval_time: 10m, exp_alerts: [*pay]}
  - name: services are not down just because no agent can be read
    interval: 1m
    input_series:
      - series: up{job="bruit", instance="a"}
        values: 1 1 0x8
      - series: bruit_service_instances{job="bruit", instance="a", service="web", health="passing"}
        values: 1 1 stale
    alert_rule_test:
      - {alertname: BruitServiceDown, eval_time: 9m}
  - name: what ends is announced
    interval: 1m
    input_series:
      - series: bruit_tls_certificate_due{job="bruit", instance="a"}
        values: 0 0 1x8
      - series: bruit_https_certificate_due{job="bruit", instance="a"}
        values: 0 0 1x8
      - series: bruit_tls_shut_out{job="bruit", instance="a", reason="revoked"}
        values: 0 0 1x8
      - series: bruit_tls_notes_used_percent{job="bruit", instance="a"}
        values: 74 74 75x8
      - series: bruit_kv_used_percent{job="bruit", instance="a"}
        values: 79 79 80x8
      - series: bruit_journal_disk_failed{job="bruit", instance="a"}
        values: 0 0 1x8
    alert_rule_test:
      - {alertname: BruitCertificateExpires, eval_time: 1m}
      - alertname: BruitCertificateExpires
        eval_time: 2m
        exp_alerts:
          - exp_labels: {job: bruit, instance: a, severity: warning}
            exp_annotations:
              summary: The certificate of this member, or one above it, expires soon. Replace its files.
      - {alertname: BruitHTTPSCertificateExpires, eval_time: 1m}
      - alertname: BruitHTTPSCertificateExpires
        eval_time: 2m
        exp_alerts:
          - exp_labels: {job: bruit, instance: a, severity: warning}
            exp_annotations:
              summary: A certificate of this agent's HTTPS expires soon. Replace its files.
      - {alertname: BruitAgentShutOut, eval_time: 2m}
      - alertname: BruitAgentShutOut
        eval_time: 3m
        exp_alerts:
          - exp_labels: {job: bruit, instance: a, reason: revoked, severity: critical}
            exp_annotations:
              summary: This agent is revoked, and no longer part of its cluster. Run `bruit doctor`.
      - {alertname: BruitRevocationsFillUp, eval_time: 1m}
      - alertname: BruitRevocationsFillUp
        eval_time: 2m
        exp_alerts:
          - exp_labels: {job: bruit, severity: warning}
            exp_annotations:
              summary: The table of revocations is 75 % full. Move the cluster to a new authority.
      - {alertname: BruitJournalCannotWrite, eval_time: 6m}
      - alertname: BruitJournalCannotWrite
        eval_time: 7m
        exp_alerts:
          - exp_labels: {job: bruit, instance: a, severity: warning}
            exp_annotations:
              summary: The journal cannot use its disk, so a restart loses recent history. Run `bruit doctor`.
      - {alertname: BruitStoreFillsUp, eval_time: 6m}
      - alertname: BruitStoreFillsUp
        eval_time: 7m
        exp_alerts:
          - exp_labels: {job: bruit, instance: a, severity: warning}
            exp_annotations:
              summary: The store is 80 % full. Delete keys, or raise -kv-memory on all agents.
