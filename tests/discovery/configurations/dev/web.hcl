service {
  name = "web"
  id   = "web1"
  check {
    ttl = "1m"
  }
}
