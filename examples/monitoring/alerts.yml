# Every agent reports the whole cluster, so the rules about the cluster ask what half of the agents say. One agent that is
# cut off then raises no alert about all the others. Test: promtool test rules alerts_test.yml
groups:
  - name: bruit
    rules:
      - record: job:bruit_agents:half
        expr: count by (job) (bruit_agent_info) / 2
      - alert: BruitMemberFailed
        expr: count by (job, member) (bruit_member_failed{maintenance="false"}) >= on (job) group_left job:bruit_agents:half
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The member {{ $labels.member }} has failed. Run `bruit history {{ $labels.member }}`.
      # The instances of a failed member have the reason "member", and that member's alert stands for them.
      - alert: BruitInstanceCritical
        expr: count by (job, service, member, id) (bruit_instance_critical{reason="check"}) >= on (job) group_left job:bruit_agents:half
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A check of {{ $labels.id }} on {{ $labels.member }} fails. Run `bruit history {{ $labels.service }}`.
      - record: job_service:bruit_service_instances:drained
        expr: >-
          count by (job, service) (bruit_service_maintenance_instances == sum without (health) (bruit_service_instances))
          > on (job) group_left job:bruit_agents:half
      - alert: BruitServiceInMaintenance
        expr: >-
          job_service:bruit_service_instances:drained
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: All instances of {{ $labels.service }} are in maintenance. Run `bruit maintenance`.
      - record: job_service:bruit_service_instances:serving
        expr: quantile by (job, service) (0.5, sum without (health) (bruit_service_instances{health!="critical"}))
      - record: job_service:bruit_service_instances:max
        expr: max by (job, service) (bruit_service_instances)
      # An agent reports zero for a day after the last instance has gone, but not across its own restart: that is the second
      # part. For a service that you retire, silence the alert for that day.
      - alert: BruitServiceDown
        expr: >-
          job_service:bruit_service_instances:serving == 0 unless job_service:bruit_service_instances:drained
          or (max_over_time(job_service:bruit_service_instances:max[1d]) > 0
              unless job_service:bruit_service_instances:serving
              unless on (job) max by (job) (up) == 0)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: All instances of {{ $labels.service }} are critical or gone.
      - alert: BruitAgentCutOff
        expr: bruit_cut_off == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: This agent reaches at most half of the members. Check its network.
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
      - alert: BruitStoreFillsUp
        expr: bruit_kv_used_percent >= 80
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The store is {{ $value }} % full. Delete keys, or raise -kv-memory on all agents.
      - alert: BruitJournalCannotWrite
        expr: bruit_journal_disk_failed == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The journal cannot use its disk, so a restart loses recent history. Run `bruit doctor`.
      # A certificate is due in the last quarter of its lifetime, and at most 30 days before its end.
      - alert: BruitCertificateExpires
        expr: bruit_tls_certificate_due == 1
        labels: {severity: warning}
        annotations:
          summary: The certificate of this member, or one above it, expires soon. Replace its files.
      - alert: BruitHTTPSCertificateExpires
        expr: bruit_https_certificate_due == 1
        labels: {severity: warning}
        annotations:
          summary: A certificate of this agent's HTTPS expires soon. Replace its files.
      - alert: BruitAgentShutOut
        expr: bruit_tls_shut_out == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: This agent is {{ $labels.reason }}, and no longer part of its cluster. Run `bruit doctor`.
      - alert: BruitRevocationsFillUp
        expr: max by (job) (bruit_tls_notes_used_percent) >= 75
        labels: {severity: warning}
        annotations:
          summary: The table of revocations is {{ $value }} % full. Move the cluster to a new authority.
