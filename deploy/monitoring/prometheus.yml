# Of the profile `monitoring` of ../docker-compose.yml. Elsewhere, take over the job and alerts.yml.
global: {scrape_interval: 10s, evaluation_interval: 10s}
rule_files: [alerts.yml]
scrape_configs:
  - job_name: coordd
    authorization: {credentials_file: /etc/coordd-client/token} # An access token with `read` on /metrics.
    static_configs: [{targets: ["n1:7400", "n2:7400", "n3:7400"]}]
