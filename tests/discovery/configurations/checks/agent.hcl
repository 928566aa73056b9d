server    = true
bootstrap = true
data_dir  = "data"
log_json  = true

telemetry {
  prometheus_retention_time = "24h"
  disable_hostname          = true
}

limits {
  http_max_conns_per_client = 500
}

performance {
  raft_multiplier = 1
}
