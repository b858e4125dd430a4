# A service behind nginx, with discovery by coordd. README.md explains how to run it.

x-client: &client
  image: coordd-discovery
  pull_policy: never
  environment: {COORDD_ENDPOINTS: "http://coordd:7400"}
  networks: [control, traffic]

x-web: &web
  <<: *client
  # The network "control" can be disconnected, so each instance registers its address in "traffic".
  entrypoint:
    - sh
    - -euc
    - |
      address=$$(getent ahostsv4 "$$0.traffic" | awk 'NR == 1 { print $$1 }')
      exec coordd member web "$$0" --address "$$address:8080" --version "$$1" \
        --check-http "http://$$address:8080/health" --drain-for 3s \
        -- python3 /example/service.py "$$address" 8080 "$$0 $$1"

services:
  coordd:
    image: coordd
    pull_policy: never
    # The demo's clients have no credentials, so the node is only in an internal network and publishes no port.
    environment: {COORDD_HOSTS: coordd, COORDD_ACCEPT_ACCESS_GAP: http}
    networks: [control]
  dns:
    <<: *client
    command: [dns, --listen, ":7453"]
  proxy:
    <<: *client
    user: root
    entrypoint: [sh, -c, "nginx && exec coordd watch /groups/web --run-timeout 1m -- sh /example/reload.sh web /etc/nginx/web.servers"]
    ports: ["127.0.0.1:${PORT:-8080}:8080"]
  web1:
    <<: *web
    command: [web1, "${VERSION:-v1}"]
    networks: {control: {}, traffic: {aliases: [web1.traffic]}}
  web2:
    <<: *web
    command: [web2, "${VERSION:-v1}"]
    networks: {control: {}, traffic: {aliases: [web2.traffic]}}
  web3:
    <<: *web
    command: [web3, "${VERSION:-v1}"]
    networks: {control: {}, traffic: {aliases: [web3.traffic]}}

networks:
  control: {internal: true}
  traffic: {}
