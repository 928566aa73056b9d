bind_addr            = "127.0.0.1"
retry_join           = ["127.0.0.1:8301"]
retry_interval       = "1s"
disable_host_node_id = true
performance          = { raft_multiplier = 1 }
