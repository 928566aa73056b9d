service {
  name = "db"
  port = 5432

  check {
    tcp      = "localhost:8500"
    interval = "1s"
  }
}
