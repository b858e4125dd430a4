# A cluster of three nodes, each reached from this machine at a port of its own:
#
#   docker compose -f deploy/docker-compose.yml up -d         # returns when all are healthy
#   token=$(docker compose -f deploy/docker-compose.yml exec -T n1 cat /etc/coordd/admin-token)
#   curl -X POST -H "Authorization: Bearer $token" 'localhost:7400/v1/locks/deploy/acquire?ttl=30s'      # or 7410, or 7420
#
# Other services of the same network use http://n1:7400, http://n2:7400 and http://n3:7400.
# For a cluster without access control, write COORDD_ACCEPT_ACCESS_GAP=http into deploy/.env before the first start.
# Where a port is taken, choose another: N1_PORT=7500 docker compose ...
# To use a ready image instead of building one, pull it and set COORDD_IMAGE to its name.
# docker-compose.secure.yml adds TLS, and docker-compose.zookeeper.yml the port for ZooKeeper clients.

x-node: &node
  image: "${COORDD_IMAGE:-coordd}"
  pull_policy: never
  entrypoint: # A cluster that was created without an admin token has no such file.
    - sh
    - -euc
    - |
      [ ! -e /etc/coordd/admin-token ] || export COORDD_ADMIN_TOKEN_FILE="$${COORDD_ADMIN_TOKEN_FILE:-/etc/coordd/admin-token}"
      exec coordd "$$@"
    - coordd
  command: [serve]
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  healthcheck: # Not every engine reads the health check of an OCI image.
    {test: [CMD, coordd, health], interval: 5s, timeout: 5s, start_period: 60s, retries: 3}
  stop_grace_period: 60s
  logging: {driver: json-file, options: {max-size: 10m, max-file: "3"}}
  depends_on:
    secret: {condition: service_completed_successfully}
    init: {condition: service_started} # The first start uses up may-init, even if it names only the nodes.

x-settings: &settings
  COORDD_PEER_LISTEN: "0.0.0.0:7401"
  COORDD_INITIAL_CLUSTER: n1=n1:7401,n2=n2:7401,n3=n3:7401 # Add each new node to this list.
  COORDD_CLUSTER_SECRET_FILE: /etc/coordd/cluster-secret
  # These two are passed on only if they are set.
  COORDD_ACCEPT_ACCESS_GAP:
  COORDD_SUSPEND:

x-helper: &helper
  image: "${COORDD_IMAGE:-coordd}"
  pull_policy: never
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  tmpfs: [/data]

# Runs one shell command, in which coordd has the admin token.
x-admin: &admin
  <<: *helper
  entrypoint:
    - sh
    - -euc
    - |
      [ ! -e /etc/coordd/admin-token ] || export COORDD_TOKEN_FILE="$${COORDD_TOKEN_FILE:-/etc/coordd/admin-token}"
      eval "$$*"
    - sh
  healthcheck: {disable: true}

services:
  # Creates the secret that the nodes share, once. Only that run leaves the file may-init, so nodes that have lost
  # their volumes never get a new, empty cluster. Only that run creates the admin token, which would lock out the
  # clients of an existing cluster.
  secret:
    <<: *helper
    network_mode: none
    build: {context: .., dockerfile: deploy/Dockerfile, args: {COMMIT: "${COMMIT:-}", COORDD_IMAGE: "${COORDD_IMAGE:-}"}}
    entrypoint: [sh, -euc]
    command:
      - |
        cd /etc/coordd
        generate() { head -c 32 /dev/urandom | base64 >new; sync new; mv new "$$1"; sync .; }
        if [ ! -s cluster-secret ]; then
          [ "$$(ls -A)" ] || touch may-init
          umask 077
          [ "$${COORDD_ACCEPT_ACCESS_GAP:-}" ] || [ -s admin-token ] || generate admin-token
          generate cluster-secret
        fi
        [ -e admin-token ] || exec rm -f /data/admin-token
        install -C -m 0600 admin-token /data
        echo "To read the admin token, run: docker compose exec n1 cat /etc/coordd/admin-token"
    environment:
      COORDD_ACCEPT_ACCESS_GAP:
    tmpfs: []
    # The profile gets a copy of the token. Otherwise its container would keep `down -v` from deleting the volume secret.
    volumes: ["secret:/etc/coordd", "admin-token:/data"]

  # Creates the cluster at the first start, and does nothing afterwards.
  init:
    <<: *admin
    command:
      - |
        [ -e /etc/coordd/may-init ] || exit 0
        coordd init --wait 2m
        rm -f /etc/coordd/may-init
        sync /etc/coordd
    environment: {COORDD_ENDPOINTS: "http://n1:7400"}
    volumes: ["secret:/etc/coordd"]
    depends_on:
      secret: {condition: service_completed_successfully}

  # For it `up` waits until the nodes serve requests.
  ready:
    <<: *helper
    network_mode: none
    entrypoint: ["true"]
    depends_on:
      init: {condition: service_completed_successfully}
      n1: {condition: service_healthy}
      n2: {condition: service_healthy}
      n3: {condition: service_healthy}

  n1:
    <<: *node
    environment: {<<: *settings, COORDD_NAME: n1}
    ports: ["127.0.0.1:${N1_PORT:-7400}:7400"]
    volumes: ["n1:/data", "secret:/etc/coordd:ro"]
  n2:
    <<: *node
    environment: {<<: *settings, COORDD_NAME: n2}
    ports: ["127.0.0.1:${N2_PORT:-7410}:7400"]
    volumes: ["n2:/data", "secret:/etc/coordd:ro"]
  n3:
    <<: *node
    environment: {<<: *settings, COORDD_NAME: n3}
    ports: ["127.0.0.1:${N3_PORT:-7420}:7400"]
    volumes: ["n3:/data", "secret:/etc/coordd:ro"]

  # docker compose --profile monitoring up -d: graphs on http://localhost:3000, alerts on http://localhost:9090/alerts
  prometheus:
    profiles: [monitoring]
    image: prom/prometheus:v2.53.1
    restart: unless-stopped
    ports: ["127.0.0.1:${PROMETHEUS_PORT:-9090}:9090"]
    volumes: ["./monitoring:/etc/prometheus:ro", "prometheus:/prometheus", "prometheus-token:/etc/coordd-client:ro"]
    depends_on:
      prometheus-access: {condition: service_started} # Prometheus reads the token for each scrape.
  # Gives Prometheus a token that may only read the metrics, unless the cluster accepts the current one.
  prometheus-access:
    <<: *admin
    profiles: [monitoring]
    restart: on-failure
    command:
      - |
        chmod 755 . # Prometheus runs as a different user.
        [ -s token ] || echo none >token
        COORDD_TOKEN_FILE=token coordd call auth.me && exit || [ $$? = 4 ] # Status 4 means that the token was rejected.
        coordd call policy.put prometheus 'rules:=[{"path": "/metrics", "may": ["read"]}]'
        coordd call token.delete prometheus 2>/dev/null || true
        coordd call token.create name=prometheus 'policies:=["prometheus"]' --field token >new
        mv new token
    environment: {COORDD_ENDPOINTS: "http://n1:7400,http://n2:7400,http://n3:7400"}
    tmpfs: []
    volumes: ["admin-token:/etc/coordd:ro", "prometheus-token:/data"]
    depends_on:
      init: {condition: service_completed_successfully}
  grafana:
    profiles: [monitoring]
    image: grafana/grafana:12.3.1
    restart: unless-stopped
    environment: # everybody on this machine looks at the graphs, nobody is an administrator, and nothing is told to others
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_SECURITY_DISABLE_INITIAL_ADMIN_CREATION: "true"
      GF_ANALYTICS_REPORTING_ENABLED: "false"
      GF_ANALYTICS_CHECK_FOR_UPDATES: "false"
      GF_ANALYTICS_CHECK_FOR_PLUGIN_UPDATES: "false"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/coordd-dashboards/dashboard.json
    ports: ["127.0.0.1:${GRAFANA_PORT:-3000}:3000"]
    volumes:
      - ./monitoring/grafana-sources.yml:/etc/grafana/provisioning/datasources/coordd.yml:ro
      - ./monitoring/grafana-dashboards.yml:/etc/grafana/provisioning/dashboards/coordd.yml:ro
      - ./monitoring/dashboard.json:/etc/coordd-dashboards/dashboard.json:ro

volumes:
  admin-token:
  prometheus:
  prometheus-token:
  secret:
  n1:
  n2:
  n3:
