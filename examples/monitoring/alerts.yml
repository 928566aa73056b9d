# Every agent reports the whole cluster, so the rules about the cluster take the median of the agents. One agent that is
# cut off then raises no alert about all the others. Test: promtool test rules alerts_test.yml
groups:
  - name: bruit
    rules:
      - alert: BruitMemberFailed
        expr: quantile by (job) (0.5, bruit_members{state="failed"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: A member has failed. Run `bruit doctor`.
      - alert: BruitServiceDown
        expr: quantile by (job, service) (0.5, sum without (health) (bruit_service_instances{health!="critical"})) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: All instances of {{ $labels.service }} are critical.
      - alert: BruitAgentCutOff
        expr: sum without (state) (bruit_members{state="failed"}) > sum without (state) (bruit_members{state="alive"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: This agent has lost most members. Check its network.
      - alert: BruitAgentDown
        expr: up{job=~"bruit.*"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Prometheus cannot read this agent.
      - alert: BruitMembersFlap
        expr: max by (job) (increase(bruit_member_flaps_total[10m])) > 2
        labels: {severity: warning}
        annotations:
          summary: Members fail and return. Run `bruit why`.
      - alert: BruitAgentSlow
        expr: bruit_health_score > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: This agent loses packets or lacks CPU time.
      - alert: BruitWrongKey
        expr: sum without (reason) (rate(bruit_dropped_total{reason="UNDECRYPTABLE"}[2m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: This agent cannot decrypt some packets. Run `bruit keys -list`.
      - alert: BruitStoreRefusesWrites
        expr: bruit_kv_full + bruit_kv_disk_failed > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The store is full or its disk has failed. Run `bruit doctor`.
      - alert: BruitCertificateExpires
        expr: bruit_tls_certificate_seconds_left < 30 * 86400
        labels: {severity: warning}
        annotations:
          summary: The certificate of this member expires within 30 days. Replace its files.
