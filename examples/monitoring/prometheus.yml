# prometheus --config.file=examples/monitoring/prometheus.yml
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  # One job for each cluster. Every agent knows all members and services, so three targets are enough for those alerts.
  - job_name: bruit
    static_configs:
      - targets: ["localhost:8500"]
    # An agent on another host needs -http-token-file. This file holds just the read token.
    # authorization:
    #   credentials_file: bruit.token
    # With -https-addr, name its port in the targets, and add:
    # scheme: https
    # tls_config:
    #   ca_file: agent.pem
