# promtool test rules: each alert comes when it should, and no other with it. A cluster of three, one fault at a time.
rule_files: [../../deploy/monitoring/alerts.yml]
evaluation_interval: 30s

tests:
  - name: all is well
    interval: 30s
    input_series:
      - {series: 'up{job="coordd", instance="n1:7400"}', values: 1x40}
      - {series: 'up{job="coordd", instance="n2:7400"}', values: 1x40}
      - {series: 'coordd_ready{job="coordd", instance="n1:7400"}', values: 1x40}
      - {series: 'coordd_ready{job="coordd", instance="n2:7400"}', values: 1x40}
      - {series: 'coordd_leaderships_total{job="coordd", instance="n1:7400"}', values: 1x40}
      - {series: 'coordd_storage_full{job="coordd", instance="n1:7400"}', values: 0x40}
      - {series: 'coordd_disk_slow{job="coordd", instance="n1:7400"}', values: 0x40}
      - {series: 'coordd_disk_free_bytes{job="coordd", instance="n1:7400"}', values: 50000000000-1000000x40}
      - {series: 'coordd_http_refused_total{job="coordd", instance="n1:7400", limit="connections_max"}', values: 7x40}
      - {series: 'coordd_peer_certificate_expiry_timestamp_seconds{job="coordd", instance="n1:7400"}', values: 8000000x40}
    alert_rule_test:
      - {eval_time: 20m, alertname: CoorddUnavailable, exp_alerts: []}
      - {eval_time: 20m, alertname: CoorddTargetsMissing, exp_alerts: []}
      - {eval_time: 20m, alertname: CoorddNodeDown, exp_alerts: []}
      - {eval_time: 20m, alertname: CoorddNodeNotReady, exp_alerts: []}
      - {eval_time: 20m, alertname: CoorddLeaderChanges, exp_alerts: []}
      - {eval_time: 20m, alertname: CoorddStorageFull, exp_alerts: []}
      - {eval_time: 20m, alertname: CoorddDiskFilling, exp_alerts: []}
      - {eval_time: 20m, alertname: CoorddDiskSlow, exp_alerts: []}
      - {eval_time: 20m, alertname: CoorddRequestsRefused, exp_alerts: []}
      - {eval_time: 20m, alertname: CoorddCertificateExpires, exp_alerts: []}

  - name: a node has crashed, and then keeps crashing
    interval: 30s
    input_series:
      - {series: 'coordd_ready{job="coordd", instance="n1:7400"}', values: 1x40}
      - {series: 'coordd_problems{job="coordd", instance="n1:7400", code="member_crashed", severity="info"}', values: 0x3 1x15 0x20}
      - {series: 'coordd_problems{job="coordd", instance="n1:7400", code="member_crashing", severity="warning"}', values: 0x19 1x20}
    alert_rule_test:
      - {eval_time: 1m, alertname: CoorddNodeCrashed, exp_alerts: []}
      - eval_time: 2m
        alertname: CoorddNodeCrashed
        exp_alerts: &crashed
          - exp_labels: {severity: warning, job: coordd}
            exp_annotations:
              summary: A node of coordd has crashed or was killed
              description: Run `coordd doctor` to see the node and its crash record.
              runbook: /guide/reference/problems.html#member_crashed
      - eval_time: 9m
        alertname: CoorddProblem
        exp_alerts:
          - exp_labels: {severity: info, job: coordd, code: member_crashed}
            exp_annotations:
              summary: coordd has the problem member_crashed
              description: Run `coordd doctor`, or open the console, to see what is affected and what to do.
              runbook: /guide/reference/problems.html#member_crashed
      - {eval_time: 12m, alertname: CoorddNodeCrashed, exp_alerts: *crashed}

  - name: one node is down, the others serve
    interval: 30s
    input_series:
      - {series: 'up{job="coordd", instance="n1:7400"}', values: 1x40}
      - {series: 'up{job="coordd", instance="n2:7400"}', values: 1x4 0x36}
      - {series: 'coordd_ready{job="coordd", instance="n1:7400"}', values: 1x40}
      - {series: 'coordd_ready{job="coordd", instance="n2:7400"}', values: 1x4 stale}
      - {series: 'up{job="other", instance="x"}', values: 0x40}
    alert_rule_test:
      - {eval_time: 3m, alertname: CoorddNodeDown, exp_alerts: []}
      - eval_time: 10m
        alertname: CoorddNodeDown
        exp_alerts:
          - exp_labels: {severity: warning, job: coordd, instance: "n2:7400"}
            exp_annotations:
              summary: n2:7400 does not respond
              description: The cluster keeps serving while a majority is up. Start the node with its usual command line, even if its data directory is empty.
              runbook: /guide/reference/problems.html#member_down
      - {eval_time: 10m, alertname: CoorddUnavailable, exp_alerts: []}

  - name: a node without a quorum is left
    interval: 30s
    input_series:
      - {series: 'up{job="coordd", instance="n1:7400"}', values: 1x40}
      - {series: 'up{job="coordd", instance="n2:7400"}', values: 0x40}
      - {series: 'coordd_ready{job="coordd", instance="n1:7400"}', values: 0x40}
    alert_rule_test: &unavailable
      - eval_time: 10m
        alertname: CoorddUnavailable
        exp_alerts:
          - exp_labels: {severity: critical, job: coordd}
            exp_annotations:
              summary: No node of coordd serves requests
              description: A majority of the nodes is down or partitioned. Check `coordd status` and the logs. If the nodes are permanently lost, see api/guide/backup.md.
              runbook: /guide/reference/problems.html#no_leader

  - name: nobody is left
    interval: 30s
    input_series:
      - {series: 'up{job="coordd", instance="n1:7400"}', values: 0x40}
      - {series: 'up{job="coordd", instance="n2:7400"}', values: 0x40}
    alert_rule_test: *unavailable

  - name: faults of one node
    interval: 30s
    input_series:
      - {series: 'up{job="coordd", instance="n1:7400"}', values: 1x40}
      - {series: 'coordd_ready{job="coordd", instance="n1:7400"}', values: 0x40}
      - {series: 'coordd_leaderships_total{job="coordd", instance="n1:7400"}', values: 1+1x40}
      - {series: 'coordd_storage_full{job="coordd", instance="n1:7400"}', values: 1x40}
      - {series: 'coordd_disk_slow{job="coordd", instance="n1:7400"}', values: 1x40}
      - {series: 'coordd_history_short{job="coordd", instance="n1:7400"}', values: 1x40}
      - {series: 'coordd_history_seconds{job="coordd", instance="n1:7400"}', values: 1x40}
      - {series: 'coordd_disk_free_bytes{job="coordd", instance="n1:7400"}', values: 50000000000-100000000x40}
      - {series: 'coordd_disk_free_bytes{job="coordd", instance="n2:7400"}', values: 536870912x40}
      - {series: 'coordd_problems{job="coordd", instance="n1:7400", code="disk_low", severity="warning"}', values: 1x40}
      - {series: 'coordd_disk_free_bytes{job="small", instance="n1:7400"}', values: 900000000x40}
      - {series: 'coordd_http_refused_total{job="coordd", instance="n1:7400", limit="connections_max"}', values: 7+1x40}
      - {series: 'coordd_peer_certificate_expiry_timestamp_seconds{job="coordd", instance="n1:7400"}', values: 865200x40}
      - {series: 'coordd_http_certificate_expiry_timestamp_seconds{job="coordd", instance="n1:7400"}', values: 8000000x40}
      - {series: 'coordd_http_certificate_expiry_timestamp_seconds{job="coordd", instance="n2:7400"}', values: 865200x40}
    promql_expr_test:
      - expr: count by (alertname, severity, instance) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="CoorddUnavailable", severity="critical"}', value: 1}
          - {labels: '{alertname="CoorddNodeNotReady", severity="warning", instance="n1:7400"}', value: 1}
          - {labels: '{alertname="CoorddLeaderChanges", severity="warning"}', value: 1}
          - {labels: '{alertname="CoorddHistoryShort", severity="warning"}', value: 1}
          - {labels: '{alertname="CoorddStorageFull", severity="critical", instance="n1:7400"}', value: 1}
          - {labels: '{alertname="CoorddDiskFilling", severity="warning", instance="n1:7400"}', value: 1}
          - {labels: '{alertname="CoorddDiskFilling", severity="warning", instance="n2:7400"}', value: 1}
          - {labels: '{alertname="CoorddDiskSlow", severity="warning", instance="n1:7400"}', value: 1}
          - {labels: '{alertname="CoorddRequestsRefused", severity="warning", instance="n1:7400"}', value: 1}
          - {labels: '{alertname="CoorddCertificateExpires", severity="warning", instance="n1:7400"}', value: 1}
          - {labels: '{alertname="CoorddCertificateExpires", severity="warning", instance="n2:7400"}', value: 1}
    alert_rule_test:
      - eval_time: 20m
        alertname: CoorddDiskFilling
        exp_alerts:
          - exp_labels: {severity: warning, job: coordd, instance: "n1:7400"}
            exp_annotations:
              summary: "The disk of n1:7400 has 42.84GiB left, which may not last a day"
              runbook: /guide/reference/problems.html#disk_low
          - exp_labels: {severity: warning, job: coordd, instance: "n2:7400"}
            exp_annotations:
              summary: "The disk of n2:7400 has 512MiB left, which may not last a day"
              runbook: /guide/reference/problems.html#disk_low
      - eval_time: 20m
        alertname: CoorddCertificateExpires
        exp_alerts:
          - exp_labels: {severity: warning, job: coordd, instance: "n1:7400", peer: the other nodes}
            exp_annotations:
              summary: The certificate that n1:7400 presents to the other nodes expires in 10d 0h 0m 0s
              description: Replace the files; the node reloads them. Restart the systemd service, because it reads copies that are made when it starts.
              runbook: /guide/reference/problems.html#certificate_expiring
          - exp_labels: {severity: warning, job: coordd, instance: "n2:7400", peer: clients}
            exp_annotations:
              summary: The certificate that n2:7400 presents to clients expires in 10d 0h 0m 0s
              description: Replace the files; the node reloads them. Restart the systemd service, because it reads copies that are made when it starts.
              runbook: /guide/reference/problems.html#certificate_expiring

  - name: only a state that fills a map which does not grow is reported
    interval: 30s
    input_series:
      - {series: 'coordd_state_bytes{job="coordd", instance="stuck"}', values: 700x40}
      - {series: 'coordd_state_free_bytes{job="coordd", instance="stuck"}', values: 0x40}
      - {series: 'coordd_state_map_bytes{job="coordd", instance="stuck"}', values: 1000x40}
      - {series: 'coordd_state_bytes{job="coordd", instance="grew after a backup"}', values: 700x40}
      - {series: 'coordd_state_free_bytes{job="coordd", instance="grew after a backup"}', values: 0x40}
      - {series: 'coordd_state_map_bytes{job="coordd", instance="grew after a backup"}', values: 1000x10 2000x30}
      - {series: 'coordd_state_bytes{job="coordd", instance="emptied"}', values: 700x40}
      - {series: 'coordd_state_free_bytes{job="coordd", instance="emptied"}', values: 300x40}
      - {series: 'coordd_state_map_bytes{job="coordd", instance="emptied"}', values: 1000x40}
    alert_rule_test:
      - {eval_time: 4m, alertname: CoorddStateMapFilling, exp_alerts: []}
      - eval_time: 15m
        alertname: CoorddStateMapFilling
        exp_alerts:
          - exp_labels: {severity: warning, job: coordd, instance: stuck}
            exp_annotations:
              summary: The state of stuck fills 70% of a memory map that does not grow
              description: Writes that need space get 507 at 75%. Delete data, or raise the limit on address space (ulimit -v, LimitAS).

  # The clock of promtool begins in 1970, so the indexes are negative: -56551219200000 corresponds to time 0.
  - name: revisions that outrun the clock are reported until the clock has caught up
    interval: 30s
    input_series:
      - {series: 'coordd_raft_last_index{job="fast", instance="n1:7400"}', values: -56551200000000+0x40}
      - {series: 'coordd_raft_last_index{job="usual", instance="n1:7400"}', values: -56551219200000+900000x40}
    alert_rule_test:
      - eval_time: 5m
        alertname: CoorddRevisionsAheadOfClock
        exp_alerts:
          - exp_labels: {severity: warning, job: fast}
            exp_annotations:
              summary: The revisions of fast are 5m 0s ahead of the clock
              description: A restore within that time could repeat fencing tokens. See "Fencing tokens after a restore" in api/guide/backup.md.
      - {eval_time: 11m, alertname: CoorddRevisionsAheadOfClock, exp_alerts: []}

  - name: from 2040 on, 1,000 revisions correspond to a second
    interval: 30s
    input_series:
      - {series: 'coordd_raft_last_index{job="late", instance="n1:7400"}', values: 14136422720000+0x40}
    alert_rule_test:
      - eval_time: 5m
        alertname: CoorddRevisionsAheadOfClock
        exp_alerts:
          - exp_labels: {severity: warning, job: late}
            exp_annotations: # 2040 begins 25,567 days after 1970.
              summary: The revisions of late are 25567d 0h 0m 20s ahead of the clock
              description: A restore within that time could repeat fencing tokens. See "Fencing tokens after a restore" in api/guide/backup.md.

  - name: one of two clusters vanishes from service discovery
    interval: 30s
    input_series:
      - {series: 'up{job="coordd-a", instance="n1:7400"}', values: 1x40}
      - {series: 'up{job="coordd-a", instance="an old address"}', values: 1x4 stale}
      - {series: 'up{job="coordd-b", instance="n1:7400"}', values: 1x4 stale}
      - {series: 'up{job="other", instance="x"}', values: 1x4 stale}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 2m, exp_samples: []}
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{alertname="CoorddTargetsMissing", job="coordd-b"}', value: 1}]

  - name: there has never been a target
    interval: 30s
    input_series:
      - {series: 'up{job="other", instance="x"}', values: 1x40}
    alert_rule_test:
      - eval_time: 5m
        alertname: CoorddTargetsMissing
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: Prometheus has no targets for any coordd cluster
              description: All nodes have disappeared from service discovery, so the other alerts cannot fire. Check the nodes and the scrape configuration.

  - name: a voter that is not a target is missing, but a restart and a removed node do not count
    interval: 30s
    input_series:
      - {series: 'coordd_ready{job="lacking", instance="n1:7400"}', values: 1x40}
      - {series: 'coordd_cluster_voters{job="lacking", instance="n1:7400"}', values: 3x40}
      - {series: 'coordd_cluster_voters_connected{job="lacking", instance="n1:7400"}', values: 3x4 2x36}
      - {series: 'coordd_ready{job="whole", instance="n1:7400"}', values: 1x40}
      - {series: 'coordd_cluster_voters{job="whole", instance="n1:7400"}', values: 3x40}
      - {series: 'coordd_cluster_voters_connected{job="whole", instance="n1:7400"}', values: 3x16 2x6 3x18}
      - {series: 'coordd_ready{job="whole", instance="removed"}', values: 0x40}
      - {series: 'coordd_cluster_voters{job="whole", instance="removed"}', values: 3x40}
      - {series: 'coordd_cluster_voters_connected{job="whole", instance="removed"}', values: 0x40}
    alert_rule_test:
      - eval_time: 11m
        alertname: CoorddVoterMissing
        exp_alerts:
          - exp_labels: {severity: warning, job: lacking}
            exp_annotations:
              summary: lacking is missing 1 of its voters
              description: The cluster tolerates fewer failures than it should. `coordd status` shows the member. Start it again, or replace it.
              runbook: /guide/reference/problems.html#member_down

  - name: a lasting problem alerts once, unless it has its own rule or only an outdated node sees it
    interval: 30s
    input_series:
      - {series: 'coordd_ready{job="c", instance="n1"}', values: 1x40}
      - {series: 'coordd_ready{job="c", instance="n2"}', values: 1x40}
      - {series: 'coordd_ready{job="c", instance="n3"}', values: 0x40}
      - {series: 'coordd_problems{job="c", instance="n1", code="queue_stalled", severity="warning"}', values: 2x40}
      - {series: 'coordd_problems{job="c", instance="n2", code="queue_stalled", severity="warning"}', values: 2x40}
      - {series: 'coordd_problems{job="c", instance="n1", code="member_behind", severity="warning"}', values: 0x18 1x22}
      - {series: 'coordd_problems{job="c", instance="n1", code="disk_slow", severity="warning"}', values: 1x40}
      - {series: 'coordd_problems{job="c", instance="n3", code="backup_old", severity="warning"}', values: 1x40}
    alert_rule_test:
      - eval_time: 11m
        alertname: CoorddProblem
        exp_alerts:
          - exp_labels: {severity: warning, job: c, code: queue_stalled}
            exp_annotations:
              summary: c has the problem queue_stalled
              description: Run `coordd doctor`, or open the console, to see what is affected and what to do.
              runbook: /guide/reference/problems.html#queue_stalled

  - name: a schedule that does no work alerts
    interval: 30s
    input_series:
      - {series: 'coordd_ready{job="c", instance="n1"}', values: 1x20}
      - {series: 'coordd_problems{job="c", instance="n1", code="schedule_failing", severity="warning"}', values: 1x20}
    alert_rule_test:
      - eval_time: 6m
        alertname: CoorddProblem
        exp_alerts:
          - exp_labels: {severity: warning, job: c, code: schedule_failing}
            exp_annotations:
              summary: c has the problem schedule_failing
              description: Run `coordd doctor`, or open the console, to see what is affected and what to do.
              runbook: /guide/reference/problems.html#schedule_failing

  - name: a held level is reported only after a day
    interval: 4m
    input_series:
      - {series: 'coordd_ready{job="c", instance="n1"}', values: 1x400}
      - {series: 'coordd_problems{job="c", instance="n1", code="level_held", severity="info"}', values: 1x400}
    alert_rule_test:
      - {eval_time: 1h, alertname: CoorddProblem, exp_alerts: []}
      - {eval_time: 1h, alertname: CoorddUpgradeUnfinished, exp_alerts: []}
      - eval_time: 25h
        alertname: CoorddUpgradeUnfinished
        exp_alerts:
          - exp_labels: {severity: info, job: c}
            exp_annotations:
              summary: The feature level of c is held back
              description: Run `coordd doctor` to see which members have an older version or --max-level.
              runbook: /guide/reference/problems.html#level_held

  - name: a group without a healthy member has its own alert
    interval: 30s
    input_series:
      - {series: 'coordd_ready{job="c", instance="n1"}', values: 1x40}
      - {series: 'coordd_problems{job="c", instance="n1", code="group_unavailable", severity="warning"}', values: 1x40}
    alert_rule_test:
      - {eval_time: 11m, alertname: CoorddProblem, exp_alerts: []}
      - eval_time: 3m
        alertname: CoorddGroupUnavailable
        exp_alerts:
          - exp_labels: {severity: warning, job: c}
            exp_annotations:
              summary: c has a group without a healthy member
              description: Run `coordd doctor` to see the group, and check its instances. If the service is retired, delete the group.
              runbook: /guide/reference/problems.html#group_unavailable
