services {
  name   = "script"
  checks = [
    {
      args     = ["sh", "-c", "exit 1"]
      interval = "1s"
    },
  ]
}

services {
  name = "http"
  check {
    http     = "http://localhost:8500/v1/status/leader"
    interval = "1s"
    timeout  = "1s"
  }
}

services {
  name = "ttl"
  check {
    ttl = "10m"
  }
}

# The target lacks a port.
services {
  name = "mistaken"
  check {
    tcp      = "localhost"
    interval = "1s"
    status   = "passing"
  }
}
