# Replaces prometheus.yml when the cluster runs with ../docker-compose.secure.yml.
global: {scrape_interval: 10s, evaluation_interval: 10s}
rule_files: [alerts.yml]
scrape_configs:
  - job_name: coordd
    scheme: https
    tls_config: # The identity of this certificate is cert:prometheus.
      ca_file: /etc/coordd-client/clients.pem
      cert_file: /etc/coordd-client/client.pem
      key_file: /etc/coordd-client/client.key
    static_configs: [{targets: ["n1:7400", "n2:7400", "n3:7400"]}]
