# What the agent takes below `settings`, for templates/_settings.tpl. A test compares it with the agent.
kinds:
  definitions: [check, checks, service, services]
  duration: [broadcast_timeout, check_deregister_interval_min, check_update_interval, coalesce_period, cut_off_timeout,
    default_query_time, max_query_time,
    dns_config.node_ttl, dns_config.recursor_timeout, handler_timeout, reconnect_interval, reconnect_timeout,
    retry_interval, service_grace, stop_timeout, tombstone_timeout, topic_keep, watch_window]
  group: [dns_config, dns_config.soa, mdns]
  list: [decrypt_keys, event_handlers, http_allow_hosts, http_writers, open_to, recursors, retry_join, start_join]
  map: [dns_config.service_ttl, heartbeat, node_meta, tags]
  number: [dns_config.a_record_limit, dns_config.soa.min_ttl, dns_config.srv_record_limit, dns_config.udp_answer_limit,
    check_output_max_size,
    kv_ack, packet_size, protocol, query_response_size_limit, query_size_limit, retry_max_attempts, topic_feeds,
    user_event_size_limit]
  size: [kv_memory, kv_rate, topic_memory]
  switch: [auto_reload_config, disable_compression, disable_coordinates, disable_name_resolution, discard_check_output,
    dns_config.allow_stale, dns_config.enable_truncate, dns_config.only_passing, dns_config.prefer_zone,
    dns_config.serve_stale,
    enable_compression, enable_local_script_checks, enable_script_checks, enable_syslog, http_open, in_memory,
    leave_on_terminate, mdns.disable_ipv4, mdns.disable_ipv6, msgpackusenewtimeformat, rejoin_after_leave,
    replay_on_join, require_encryption, retry_join_once, skip_leave_on_interrupt, start_empty, validate_node_names]
  text: [advertise, alt_domain, bind, data_dir, datacenter, detector, discover, dns_addr, domain, encrypt_key,
    generation_file, http_addr, http_token_file, https_addr, https_cert_file, https_client_ca_file, https_key_file,
    interface, keyring_file, label, log_file, log_level, mdns.interface, node_name, profile, role, rpc_addr, rpc_auth,
    snapshot_path, statsd_addr, statsite_addr, syslog_facility, tags_file, tls_ca_file, tls_cert_file, tls_key_file,
    tls_mode, tls_name, tls_notes_file, token_file, watch]
signed: [broadcast_timeout, reconnect_interval, reconnect_timeout, retry_interval, tombstone_timeout]
words:
  detector: [swim, heartbeat]
  log_level: [trace, debug, info, warn, err]
  profile: [lan, wan, local]
  tls_mode: ["off", accept, send, require]
  watch: ["on", fast, "off"]
# In bytes or seconds. A number or duration of 0 means not given.
ranges:
  check_output_max_size: [1, 2147483647]
  dns_config.a_record_limit: [0, 2147483647]
  dns_config.soa.min_ttl: [0, 2147483647]
  dns_config.srv_record_limit: [0, 2147483647]
  dns_config.udp_answer_limit: [0, 2147483647]
  kv_ack: [0, 1]
  kv_memory: [1000, 68719476736]
  kv_rate: [1000, 68719476736]
  packet_size: [1152, 65507]
  protocol: [2, 5]
  topic_feeds: [1, 1048576]
  topic_keep: [1, 1800]
  topic_memory: [65536, 68719476736]
  user_event_size_limit: [1, 9216]
  watch_window: [0.1, 3600]
units: {"": 1, b: 1, kb: 1000, mb: 1000000, gb: 1000000000, kib: 1024, mib: 1048576, gib: 1073741824,
        ki: 1024, mi: 1048576, gi: 1073741824}
