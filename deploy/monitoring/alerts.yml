# When somebody should look at a cluster. Each scrape job of Prometheus is taken for one cluster.
groups:
  - name: coordd
    rules:
      - alert: CoorddUnavailable
        expr: (max by (job) (coordd_ready) or max by (job) (up{job=~".*coordd.*"})) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: no node of {{ $labels.job }} serves requests
          description: Most nodes are down, or do not reach each other. `coordd status` and the logs tell which; api/guide/operations.md says what to do when they are lost for good.

      - alert: CoorddNodeDown
        expr: up{job=~".*coordd.*"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: The cluster goes on as long as most nodes do. Start it again with its usual command line, also with an empty data directory.

      - alert: CoorddNodeNotReady
        expr: coordd_ready == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} runs, and does not serve requests"
          description: It does not reach the leader, or is still catching up. Its log and `coordd status` tell.

      - alert: CoorddLeaderChanges
        expr: sum by (job) (increase(coordd_leaderships_total[15m])) > 5
        labels: {severity: warning}
        annotations:
          summary: the leader of {{ $labels.job }} changes again and again
          description: "Requests wait while there is none. The log says `stepped down` with the reason, coordd_elections_total counts why nodes stood for election."

      - alert: CoorddStorageFull
        expr: coordd_storage_full == 1
        labels: {severity: critical}
        annotations:
          summary: the disk of {{ $labels.instance }} is full
          description: Requests that need space get 507; reads, renewals, releases and deletes continue. If CoorddStateMapFilling fires too, the cause is the memory map of the state, not the disk.

      - alert: CoorddStateMapFilling
        expr: (coordd_state_bytes - coordd_state_free_bytes) / coordd_state_map_bytes > 0.6
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: the state of {{ $labels.instance }} fills {{ $value | humanizePercentage }} of a memory map that does not grow
          description: Writes that need space get 507 at 75%. Delete data, or raise the limit on address space (ulimit -v, LimitAS).

      # A restore starts at 32,000 revisions for each second since 2026-01-01.
      - alert: CoorddRevisionsAheadOfClock
        expr: max by (job) (coordd_raft_last_index) / 32000 + 1767225600 - time() > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: the revisions of {{ $labels.job }} are {{ $value | humanizeDuration }} ahead of the clock
          description: A restore within that time could repeat fencing tokens. See "Fencing tokens after a restore" in api/guide/backup.md.

      - alert: CoorddDiskFilling
        expr: coordd_disk_free_bytes < 1e9 or coordd_disk_free_bytes and predict_linear(coordd_disk_free_bytes[2h], 86400) < 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: the disk of {{ $labels.instance }} has {{ $value | humanize1024 }}B left, which may not last a day

      - alert: CoorddDiskSlow
        expr: coordd_disk_slow == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: the disk of {{ $labels.instance }} takes 100 ms and more for a flush
          description: Each write waits for a flush on most nodes.

      - alert: CoorddRequestsRefused
        expr: sum by (job, instance, limit) (increase(coordd_http_refused_total[5m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refuses clients: {{ $labels.limit }} is reached"

      - alert: CoorddCertificateExpires
        expr: >-
          (label_replace(coordd_peer_certificate_expiry_timestamp_seconds, "peer", "the other nodes", "", "")
          or label_replace(coordd_http_certificate_expiry_timestamp_seconds, "peer", "clients", "", "")) - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: the certificate that {{ $labels.instance }} shows to {{ $labels.peer }} expires in {{ $value | humanizeDuration }}
          description: "Put a new one in its place and send SIGHUP. The service of systemd needs a restart: it reads copies that are made at its start."
