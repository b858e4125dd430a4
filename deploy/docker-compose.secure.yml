# Adds TLS to docker-compose.yml, and replaces its secrets. api/guide/secured-cluster.md has the commands.
# SECRETS_DIR is the absolute path of a directory that secrets.sh has filled.

x-settings: &settings
  COORDD_TLS_CERT: /etc/coordd/tls.pem
  COORDD_TLS_KEY: /etc/coordd/tls.key
  COORDD_TLS_CLIENT_CA: /etc/coordd/clients.pem
  COORDD_PEER_CERT: /etc/coordd/peer.pem
  COORDD_PEER_KEY: /etc/coordd/peer.key
  COORDD_PEER_CA: /etc/coordd/peers.pem
  COORDD_ADMIN_TOKEN_FILE: /etc/coordd/admin-token

services:
  # Only your user can read SECRETS_DIR, so this service copies the files of each container into a volume that the
  # container's user owns. No container receives the key of a CA or of another node.
  # The first start is the one that finds no secrets of either file in the volumes.
  secret:
    user: "0:0"
    cap_add: [CHOWN, DAC_OVERRIDE, FOWNER]
    command:
      - |
        copy() {
          [ -d "/secrets/$$1" ] || { echo "SECRETS_DIR has no directory $$1: see api/guide/secured-cluster.md" >&2; exit 1; }
          install -d -o "$$3" -g "$$3" -m 0700 "/volumes/$$2"
          install -C -o "$$3" -g "$$3" -m 0600 "/secrets/$$1"/* "/volumes/$$2"
        }
        [ "$$(ls -A /etc/coordd)$$(ls -A /volumes/n1)" ] || touch /etc/coordd/may-init
        touch /etc/coordd/secured
        for node in n1 n2 n3; do copy $$node $$node 7400; done
        install -C -o 7400 -g 7400 -m 0600 /secrets/n1/clients.pem /secrets/n1/admin-token /volumes/init
        copy clients/prometheus prometheus 65534
    volumes:
      - "${SECRETS_DIR:?set it to the directory that deploy/secrets.sh has filled}:/secrets:ro"
      - n1-secrets:/volumes/n1
      - n2-secrets:/volumes/n2
      - n3-secrets:/volumes/n3
      - init-secrets:/volumes/init
      - prometheus-secrets:/volumes/prometheus

  init: &admin
    environment:
      COORDD_ENDPOINTS: https://n1:7400
      COORDD_CA: /etc/coordd-client/clients.pem
      COORDD_TOKEN_FILE: /etc/coordd-client/admin-token
    volumes: ["init-secrets:/etc/coordd-client:ro"]

  n1: {environment: *settings, volumes: ["n1-secrets:/etc/coordd:ro"]}
  n2: {environment: *settings, volumes: ["n2-secrets:/etc/coordd:ro"]}
  n3: {environment: *settings, volumes: ["n3-secrets:/etc/coordd:ro"]}

  prometheus:
    command: [--config.file=/etc/prometheus/prometheus-secure.yml, --storage.tsdb.path=/prometheus]
    volumes: ["prometheus-secrets:/etc/coordd-client:ro"]
    depends_on:
      secret: {condition: service_completed_successfully}
  prometheus-access:
    <<: *admin
    command:
      - |
        coordd call policy.get cert:prometheus ||
          coordd call policy.put cert:prometheus 'rules:=[{"path": "/metrics", "may": ["read"]}]'

volumes:
  n1-secrets:
  n2-secrets:
  n3-secrets:
  init-secrets:
  prometheus-secrets:
