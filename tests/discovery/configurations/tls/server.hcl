server           = true
bootstrap_expect = 1
data_dir         = "data"
encrypt          = "c2l4dGVlbiBieXRlcyBvaw=="

verify_incoming_https  = true
verify_outgoing        = true
verify_server_hostname = true
ca_file                = "cert.pem"
cert_file              = "cert.pem"
key_file               = "key.pem"
tls_min_version        = "tls12"

addresses {
  https = "0.0.0.0"
}

ports {
  http  = -1
  https = 8501
}
