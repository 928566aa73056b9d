# One server, for a small site.
datacenter = "dc1"
node_name  = "db-1"
data_dir   = "var/lib/consul"
pid_file   = "consul.pid"
log_file   = "logs/"

server           = true
bootstrap_expect = 1

bind_addr   = "{{ GetPrivateInterfaces | include \"network\" \"10.82.0.0/16\" | attr \"address\" }}"
client_addr = "127.0.0.1 {{ GetPrivateIP }}"

performance {
  raft_multiplier = 1
}

connect {
  enabled = false
}
