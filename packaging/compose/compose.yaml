# Three agents and a web service. Load the image as docs/operating/install.md says, and then:
#
#   docker compose -f packaging/compose/compose.yaml up
#   dig @127.0.0.1 -p 8600 web.service.consul SRV
#
# The page is at http://localhost:8500/. The agents have no key and no tokens, so keep their network private.
x-agent: &agent
  image: bruit:0.8.0
  read_only: true
  cap_drop: [ALL]
  restart: unless-stopped
  # The agent stays a member, and the others keep its services for -service-grace.
  stop_signal: SIGTERM
  stop_grace_period: 45s # the flush takes up to -stop-timeout (30 s)
  healthcheck:
    test: [CMD, bruit, wait, -synced, -timeout=3s]
    interval: 5s

services:
  agent1:
    <<: *agent
    command: agent -node=agent1 -data-dir=/data -retry-join=agent2 -retry-join=agent3 -service-grace=1m
      -http-addr=0.0.0.0:8500 -http-open -dns-addr=0.0.0.0:8600
    volumes: ["agent1:/data"]
    ports: ["127.0.0.1:8500:8500", "127.0.0.1:8600:8600/tcp", "127.0.0.1:8600:8600/udp"]
  agent2:
    <<: *agent
    command: agent -node=agent2 -data-dir=/data -retry-join=agent1 -retry-join=agent3 -service-grace=1m
    volumes: ["agent2:/data"]
  agent3:
    <<: *agent
    command: agent -node=agent3 -data-dir=/data -retry-join=agent1 -retry-join=agent2 -service-grace=1m
      -config-file=/etc/web.json
    volumes: ["agent3:/data", "./web.json:/etc/web.json:ro"]

  # Your program goes here. agent3 registers and checks it by its name, which lasts when an address changes.
  web:
    image: bruit:0.8.0
    entrypoint: [sh, -c, "echo hello >/tmp/index.html && exec httpd -f -p 8080 -h /tmp"]
    init: true
    restart: unless-stopped

volumes:
  agent1:
  agent2:
  agent3:
