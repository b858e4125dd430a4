# Prometheus alerting rules for coordd. Each scrape job is treated as one cluster.
# The annotation `runbook` is the path of a page that every node serves.
groups:
  - name: coordd
    rules:
      - alert: CoorddUnavailable
        expr: (max by (job) (coordd_ready) or max by (job) (up{job=~".*coordd.*"})) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: No node of {{ $labels.job }} serves requests
          description: A majority of the nodes is down or partitioned. Check `coordd status` and the logs. If the nodes are permanently lost, see api/guide/backup.md.
          runbook: /guide/reference/problems.html#no_leader

      # With service discovery, a node without an address is not a target, so `up` is absent instead of 0.
      # The first part finds one vanished cluster among several, for a day. The second fires as long as there is no cluster at all.
      - alert: CoorddTargetsMissing
        expr: >-
          (group by (job) (max_over_time(up{job=~".*coordd.*"}[1d])) unless on (job) up)
          or on () absent(up{job=~".*coordd.*"})
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: Prometheus has no targets for {{ or $labels.job "any coordd cluster" }}
          description: All nodes have disappeared from service discovery, so the other alerts cannot fire. Check the nodes and the scrape configuration.

      # The problems that `coordd doctor` lists, except for those that have a dedicated rule in this file.
      # The label `severity` comes from the metric. A node that is not ready may have outdated data.
      - alert: CoorddProblem
        expr: >-
          max by (job, code, severity) (
          coordd_problems{code!~"no_leader|member_down|storage_full|disk_.*|history_short|clients_rejected|certificate_expiring|group_unavailable|level_held"}
          and on (job, instance) coordd_ready == 1) > 0
        for: 5m
        annotations:
          summary: "{{ $labels.job }} has the problem {{ $labels.code }}"
          description: Run `coordd doctor`, or open the console, to see what is affected and what to do.
          runbook: /guide/reference/problems.html#{{ $labels.code }}

      - alert: CoorddUpgradeUnfinished
        expr: max by (job) (coordd_problems{code="level_held"}) > 0
        for: 1d
        labels: {severity: info}
        annotations:
          summary: The feature level of {{ $labels.job }} is held back
          description: Run `coordd doctor` to see which members have an older version or --max-level.
          runbook: /guide/reference/problems.html#level_held

      - alert: CoorddGroupUnavailable
        expr: max by (job) (coordd_problems{code="group_unavailable"} and on (job, instance) coordd_ready == 1) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has a group without a healthy member"
          description: Run `coordd doctor` to see the group, and check its instances. If the service is retired, delete the group.
          runbook: /guide/reference/problems.html#group_unavailable

      # Only ready nodes count, because a partitioned or removed node is connected to no voter.
      - alert: CoorddVoterMissing
        expr: max by (job) (coordd_cluster_voters - coordd_cluster_voters_connected and coordd_ready == 1) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} is missing {{ $value }} of its voters"
          description: The cluster tolerates fewer failures than it should. `coordd status` shows the member. Start it again, or replace it.
          runbook: /guide/reference/problems.html#member_down

      - alert: CoorddNodeDown
        expr: up{job=~".*coordd.*"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not respond"
          description: The cluster keeps serving while a majority is up. Start the node with its usual command line, even if its data directory is empty.
          runbook: /guide/reference/problems.html#member_down

      - alert: CoorddNodeCrashed
        expr: max by (job) (coordd_problems{code=~"member_crashed|member_crashing"}) > 0
        labels: {severity: warning}
        annotations:
          summary: A node of {{ $labels.job }} has crashed or was killed
          description: Run `coordd doctor` to see the node and its crash record.
          runbook: /guide/reference/problems.html#member_crashed

      - alert: CoorddNodeNotReady
        expr: coordd_ready == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is running but does not serve requests"
          description: The node cannot reach the leader, or is still catching up. Check its log and `coordd status`.

      - alert: CoorddLeaderChanges
        expr: sum by (job) (increase(coordd_leaderships_total[15m])) > 5
        labels: {severity: warning}
        annotations:
          summary: The leader of {{ $labels.job }} changes frequently
          description: "Requests wait while there is no leader. The log message `stepped down` and the metric coordd_elections_total give the reasons."
          runbook: /guide/reference/problems.html#elections_frequent

      - alert: CoorddStorageFull
        expr: coordd_storage_full == 1
        labels: {severity: critical}
        annotations:
          summary: The disk of {{ $labels.instance }} is full
          description: Requests that need space get 507; reads, renewals, releases and deletes continue. If CoorddStateMapFilling fires too, the cause is the memory map of the state, not the disk.
          runbook: /guide/reference/problems.html#disk_full

      - alert: CoorddStateMapFilling
        expr: (coordd_state_bytes - coordd_state_free_bytes) / coordd_state_map_bytes > 0.6
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The state of {{ $labels.instance }} fills {{ $value | humanizePercentage }} of a memory map that does not grow
          description: Writes that need space get 507 at 75%. Delete data, or raise the limit on address space (ulimit -v, LimitAS).

      # A restore starts at 32,000 revisions for each second since 2026-01-01, and 1,000 for each since 2040-01-01.
      - alert: CoorddRevisionsAheadOfClock
        expr: >-
          max by (job) (coordd_raft_last_index / 32000 + clamp_min(coordd_raft_last_index - 14136422400000, 0) * 31 / 32000)
          + 1767225600 - time() > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The revisions of {{ $labels.job }} are {{ $value | humanizeDuration }} ahead of the clock
          description: A restore within that time could repeat fencing tokens. See "Fencing tokens after a restore" in api/guide/backup.md.

      - alert: CoorddDiskFilling
        expr: >-
          (coordd_disk_free_bytes < 1e9 and on (job) coordd_problems{code=~"disk_low|disk_full"} > 0)
          or coordd_disk_free_bytes and predict_linear(coordd_disk_free_bytes[2h], 86400) < 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The disk of {{ $labels.instance }} has {{ $value | humanize1024 }}B left, which may not last a day
          runbook: /guide/reference/problems.html#disk_low

      - alert: CoorddHistoryShort
        expr: min by (job) (coordd_history_seconds and coordd_history_short == 1)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The history covers only {{ $value | humanizeDuration }}, which is less than its setting keep
          description: Raise max_bytes with PUT /v1/cluster/history, or enlarge the smallest disk.
          runbook: /guide/reference/problems.html#history_short

      - alert: CoorddDiskSlow
        expr: coordd_disk_slow == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The disk of {{ $labels.instance }} takes 100 ms or more per flush
          description: Every write waits for a flush on a majority of the nodes.
          runbook: /guide/reference/problems.html#disk_slow

      - alert: CoorddRequestsRefused
        expr: sum by (job, instance, limit) (increase(coordd_http_refused_total[5m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} rejects requests because the limit {{ $labels.limit }} is reached"
          runbook: /guide/reference/problems.html#clients_rejected

      - alert: CoorddCertificateExpires
        expr: >-
          (label_replace(coordd_peer_certificate_expiry_timestamp_seconds, "peer", "the other nodes", "", "")
          or label_replace(coordd_http_certificate_expiry_timestamp_seconds, "peer", "clients", "", "")) - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: The certificate that {{ $labels.instance }} presents to {{ $labels.peer }} expires in {{ $value | humanizeDuration }}
          description: Replace the files; the node reloads them. Restart the systemd service, because it reads copies that are made when it starts.
          runbook: /guide/reference/problems.html#certificate_expiring
