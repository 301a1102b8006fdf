# SPDX-License-Identifier: Apache-2.0
# promtool test rules alerts_test.yaml
rule_files: [alerts.yaml]
evaluation_interval: 30s
tests:
  - name: requests wait and nothing is executed
    interval: 30s
    input_series:
      # "stuck" executes until minute 5; "idle" has nothing to do; "busy" always has pending requests.
      - {series: 'edgebft_pending_requests{job="edgebft-stuck",replica="0"}', values: '0x10 3x20'}
      - {series: 'edgebft_pending_requests{job="edgebft-stuck",replica="1"}', values: '0x30'}
      - {series: 'edgebft_executed_height{job="edgebft-stuck",replica="0"}', values: '0+5x10 50x20'}
      - {series: 'edgebft_executed_height{job="edgebft-stuck",replica="1"}', values: '0+5x10 50x20'}
      - {series: 'edgebft_pending_requests{job="edgebft-idle",replica="0"}', values: '0x30'}
      - {series: 'edgebft_executed_height{job="edgebft-idle",replica="0"}', values: '7x30'}
      # One replica of the busy cluster is partitioned, which is not a stall.
      - {series: 'edgebft_pending_requests{job="edgebft-busy",replica="0"}', values: '9x30'}
      - {series: 'edgebft_executed_height{job="edgebft-busy",replica="0"}', values: '0+5x30'}
      - {series: 'edgebft_executed_height{job="edgebft-busy",replica="1"}', values: '5x30'}
    alert_rule_test:
      - {alertname: EdgebftStandsStill, eval_time: 5m}
      - alertname: EdgebftStandsStill
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: critical, job: edgebft-stuck}
            exp_annotations: {summary: 'edgebft-stuck: requests are pending, but none is being executed'}

  - name: ledger time stands still
    interval: 30s
    input_series:
      - {series: 'edgebft_quorum{job="a"}', values: '1x20'}
      - {series: 'edgebft_tick_overdue_seconds{job="a"}', values: '0x10 30+30x10'}
      - {series: 'edgebft_clock_reading{job="a",step="requested"}', values: '0x20'}
      - {series: 'edgebft_clock_reading{job="a",step="signed"}', values: '0x20'}
      - {series: 'edgebft_quorum{job="b"}', values: '1x20'}
      - {series: 'edgebft_tick_overdue_seconds{job="b"}', values: '0x10 30+30x10'}
      - {series: 'edgebft_clock_reading{job="b",step="requested"}', values: '1x20'}
      - {series: 'edgebft_clock_reading{job="b",step="signed"}', values: '0x20'}
      - {series: 'edgebft_quorum{job="c"}', values: '1x20'}
      - {series: 'edgebft_tick_overdue_seconds{job="c"}', values: '0x10 30+30x10'}
      - {series: 'edgebft_clock_reading{job="c",step="requested"}', values: '0x20'}
      - {series: 'edgebft_clock_reading{job="c",step="signed"}', values: '1x20'}
      # One replica that lags is not a stall.
      - {series: 'edgebft_quorum{job="d"}', values: '1x20'}
      - {series: 'edgebft_faults_tolerated{job="d"}', values: '0x20'}
      - {series: 'edgebft_tick_overdue_seconds{job="d",replica="0"}', values: '0x20'}
      - {series: 'edgebft_tick_overdue_seconds{job="d",replica="1"}', values: '0+30x20'}
      - {series: 'edgebft_clock_reading{job="d",step="signed"}', values: '1x20'}
    alert_rule_test:
      - {alertname: EdgebftLedgerTime, eval_time: 6m}
      - alertname: EdgebftLedgerTime
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: critical, problem: no-collector, job: a}
            exp_annotations: {summary: 'a: ledger time stands still: no portal collects clock readings'}
          - exp_labels: {severity: critical, problem: too-few-answers, job: b}
            exp_annotations: {summary: 'b: ledger time stands still: too few validators answer'}
          - exp_labels: {severity: critical, problem: not-ordered, job: c}
            exp_annotations: {summary: 'c: ledger time stands still: the next tick is signed, but not ordered'}

  - name: one replica hides no stop, and the silent validators are named
    interval: 30s
    input_series:
      - {series: 'edgebft_quorum{job="a"}', values: '3x10'}
      - {series: 'edgebft_faults_tolerated{job="a"}', values: '1x10'}
      - {series: 'edgebft_tick_overdue_seconds{job="a",instance="pi1"}', values: '0+30x10'}
      - {series: 'edgebft_tick_overdue_seconds{job="a",instance="pi2"}', values: '0+30x10'}
      - {series: 'edgebft_tick_overdue_seconds{job="a",instance="pi3"}', values: '0x10'}
      - {series: 'edgebft_clock_reading{job="a",instance="pi1",step="requested"}', values: '1x10'}
      - {series: 'edgebft_clock_reading{job="a",instance="pi1",step="signed"}', values: '1x10'}
      - {series: 'edgebft_clock_reading{job="a",instance="pi2",step="signed"}', values: '1x10'}
      - {series: 'edgebft_clock_reading{job="a",instance="pi3",step="signed"}', values: '0x10'}
      - {series: 'up{job="a",instance="pi4"}', values: '0x10'}
      - {series: 'up{job="b",instance="pi5"}', values: '0x10'}
    alert_rule_test:
      - alertname: EdgebftLedgerTime
        eval_time: 4m
        exp_alerts:
          - exp_labels: {severity: critical, problem: too-few-answers, job: a}
            exp_annotations: {summary: 'a: ledger time stands still: too few validators answer'}
      - alertname: EdgebftValidatorSilent
        eval_time: 4m
        exp_alerts:
          - exp_labels: {severity: critical, job: a, instance: pi3}
            exp_annotations: {summary: 'a: ledger time stands still, and pi3 is down or signs no clock reading'}
          - exp_labels: {severity: critical, job: a, instance: pi4}
            exp_annotations: {summary: 'a: ledger time stands still, and pi4 is down or signs no clock reading'}

  - name: a stop between two scrapes
    interval: 30s
    input_series:
      - {series: 'edgebft_faults_tolerated{job="a"}', values: '1x10'}
      - {series: 'edgebft_ledger_time_stops_total{job="a",replica="0"}', values: '0 0 1 1 2x6'}
      - {series: 'edgebft_ledger_time_stops_total{job="a",replica="1"}', values: '0 0 0 0 1x6'}
    alert_rule_test:
      - {alertname: EdgebftLedgerTimeStopped, eval_time: 1m} # one replica lagged
      - alertname: EdgebftLedgerTimeStopped
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: warning, job: a}
            exp_annotations: {summary: 'a: ledger time stopped for more than 10 seconds'}
      - {alertname: EdgebftLedgerTimeStopped, eval_time: 3m}

  - name: wrong clocks
    interval: 1m
    input_series:
      - {series: 'edgebft_clock_timestamp_seconds{instance="a"}', values: '1+60x10'}
      - {series: 'edgebft_clock_timestamp_seconds{instance="b"}', values: '-1800+60x10'}
      - {series: 'edgebft_portal_clock_timestamp_seconds{instance="c"}', values: '20+60x10'}
    alert_rule_test:
      - alertname: EdgebftClock
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: warning, instance: b}
            exp_annotations: {summary: 'b: the clock differs from that of Prometheus by 30m 0s'}
          - exp_labels: {severity: warning, instance: c}
            exp_annotations: {summary: 'c: the clock differs from that of Prometheus by 20s'}

  - name: portals and gateways that do not work
    interval: 1m
    input_series:
      - {series: 'edgebft_portal_commit_wait_seconds{instance="a"}', values: '0+60x10'}
      - {series: 'edgebft_portal_ready{instance="a"}', values: '0x10'}
      - {series: 'edgebft_portal_ready{instance="b"}', values: '0x10'}
      - {series: 'edgebft_portal_writable{instance="c"}', values: '0x10'}
      - {series: 'up{job="gateways",instance="d"}', values: '0x10'}
      - {series: 'edgebft_gateway_ready{instance="e"}', values: '0x10'}
      - {series: 'edgebft_gateway_writable{instance="f"}', values: '0x10'}
      - {series: 'edgebft_gateway_tls_expiry_timestamp_seconds{instance="g"}', values: '86400x10'}
    alert_rule_test:
      - alertname: EdgebftPortal
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: critical, problem: cannot-commit, instance: a}
            exp_annotations: {summary: 'a: the portal cannot commit transactions'}
          - exp_labels: {severity: warning, problem: not-ready, instance: b}
            exp_annotations: {summary: 'b: the portal is not ready; its /readyz has the reason'}
          - exp_labels: {severity: warning, problem: cannot-write, instance: c}
            exp_annotations: {summary: 'c: the portal cannot write its files; check its disk'}
      - alertname: EdgebftGateway
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: critical, problem: down, job: gateways, instance: d}
            exp_annotations: {summary: 'd: the gateway is down'}
          - exp_labels: {severity: critical, problem: cannot-commit, instance: e}
            exp_annotations: {summary: 'e: the gateway cannot commit requests'}
          - exp_labels: {severity: critical, problem: cannot-write, instance: f}
            exp_annotations: {summary: 'f: the gateway cannot write its files; check its disk'}
          - exp_labels: {severity: warning, problem: certificate, instance: g}
            exp_annotations: {summary: 'g: a certificate of the gateway expires within 14 days'}

  - name: no replica to spare
    interval: 1m
    input_series:
      - {series: 'edgebft_quorum{job="edgebft",replica="0"}', values: '3x30'}
      - {series: 'edgebft_ready{job="edgebft",replica="0",check="caught-up"}', values: '1x30'}
      - {series: 'edgebft_ready{job="edgebft",replica="1",check="caught-up"}', values: '1x30'}
      - {series: 'edgebft_ready{job="edgebft",replica="2",check="caught-up"}', values: '1x30'}
      - {series: 'edgebft_ready{job="edgebft",replica="3",check="caught-up"}', values: '1x5 0x2 1x3 0x20'}
      - {series: 'edgebft_ready{job="edgebft",replica="3",check="alive"}', values: '1x30'}
      - {series: 'up{job="edgebft",instance="a"}', values: '1x30'}
      - {series: 'up{job="edgebft-dark",instance="a"}', values: '0x30'}
      - {series: 'up{job="other",instance="a"}', values: '0x30'}
    alert_rule_test:
      - alertname: EdgebftNextFaultStops
        eval_time: 10m # a restart of one replica was short enough
        exp_alerts:
          - exp_labels: {severity: critical, job: edgebft-dark}
            exp_annotations: {summary: 'edgebft-dark: 0 replicas have caught up; one more fault stops the cluster, or it has already stopped'}
      - alertname: EdgebftNextFaultStops
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: critical, job: edgebft}
            exp_annotations: {summary: 'edgebft: 3 replicas have caught up; one more fault stops the cluster, or it has already stopped'}
          - exp_labels: {severity: critical, job: edgebft-dark}
            exp_annotations: {summary: 'edgebft-dark: 0 replicas have caught up; one more fault stops the cluster, or it has already stopped'}

  - name: divergent state and corrupt data alert immediately and for a day
    interval: 1m
    input_series:
      - {series: 'edgebft_root_mismatch_total{job="edgebft",replica="0"}', values: '0x10 1x5 0x100'}
      - {series: 'edgebft_root_mismatch_total{job="edgebft",replica="1"}', values: '0x115'}
      # A series that first appears when corruption is detected.
      - {series: 'edgebft_storage_damage_total{job="edgebft",replica="2",kind="log"}', values: '_x60 1x50'}
    alert_rule_test:
      - {alertname: EdgebftWrongData, eval_time: 10m}
      - alertname: EdgebftWrongData
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: critical, job: edgebft, replica: "0"}
            exp_annotations: {summary: 'edgebft: replica 0 detected divergent state or corrupt data'}
      - alertname: EdgebftWrongData
        eval_time: 65m # replica 0 has restarted by now
        exp_alerts:
          - exp_labels: {severity: critical, job: edgebft, replica: "0"}
            exp_annotations: {summary: 'edgebft: replica 0 detected divergent state or corrupt data'}
          - exp_labels: {severity: critical, job: edgebft, replica: "2"}
            exp_annotations: {summary: 'edgebft: replica 2 detected divergent state or corrupt data'}

  - name: leaders change
    interval: 1m
    input_series:
      - {series: 'edgebft_view_changes_total{job="edgebft",replica="0"}', values: '0x20 1 2 3 4 5x30'}
      - {series: 'edgebft_view_changes_total{job="edgebft-calm",replica="0"}', values: '0x20 1 2x30'}
    alert_rule_test:
      - {alertname: EdgebftLeadersChange, eval_time: 20m}
      - alertname: EdgebftLeadersChange
        eval_time: 26m
        exp_alerts:
          - exp_labels: {severity: warning, job: edgebft}
            exp_annotations: {summary: 'edgebft: 5 view changes within 15 minutes'}
      - {alertname: EdgebftLeadersChange, eval_time: 45m}

  - name: certificates expire
    interval: 1m
    input_series:
      # They expire after 30 days and 10 minutes, 7 days and 20 minutes, and ten years.
      - {series: 'edgebft_certificate_expiry_timestamp_seconds{job="edgebft",replica="0",kind="own"}', values: '2592600x30'}
      - {series: 'edgebft_certificate_expiry_timestamp_seconds{job="edgebft",replica="1",kind="own"}', values: '606000x30'}
      - {series: 'edgebft_certificate_expiry_timestamp_seconds{job="edgebft",replica="0",kind="authority"}', values: '315360000x30'}
    alert_rule_test:
      - alertname: EdgebftCertificateEnds
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, job: edgebft, replica: "1", kind: own}
            exp_annotations: {summary: 'edgebft: certificate (own) of replica 1 expires in 7d 0h 10m 0s'}
      - alertname: EdgebftCertificateEnds
        eval_time: 25m
        exp_alerts:
          - exp_labels: {severity: warning, job: edgebft, replica: "0", kind: own}
            exp_annotations: {summary: 'edgebft: certificate (own) of replica 0 expires in 29d 23h 45m 0s'}
          - exp_labels: {severity: critical, job: edgebft, replica: "1", kind: own}
            exp_annotations: {summary: 'edgebft: certificate (own) of replica 1 expires in 6d 23h 55m 0s'}

  - name: disks
    interval: 1m
    input_series:
      # Of 100 syncs 2 take between 0.7 and 1 s.
      - {series: 'edgebft_log_sync_duration_seconds_bucket{job="edgebft",replica="0",le="0.05"}', values: '0+98x40'}
      - {series: 'edgebft_log_sync_duration_seconds_bucket{job="edgebft",replica="0",le="0.7"}', values: '0+98x40'}
      - {series: 'edgebft_log_sync_duration_seconds_bucket{job="edgebft",replica="0",le="1"}', values: '0+100x40'}
      - {series: 'edgebft_log_sync_duration_seconds_bucket{job="edgebft",replica="0",le="+Inf"}', values: '0+100x40'}
      - {series: 'edgebft_log_sync_duration_seconds_bucket{job="edgebft",replica="1",le="0.05"}', values: '0+100x40'}
      - {series: 'edgebft_log_sync_duration_seconds_bucket{job="edgebft",replica="1",le="+Inf"}', values: '0+100x40'}
      - {series: 'edgebft_data_free_bytes{job="edgebft",replica="0"}', values: '500x40'}
      - {series: 'edgebft_data_size_bytes{job="edgebft",replica="0"}', values: '1000x40'}
      - {series: 'edgebft_data_free_bytes{job="edgebft",replica="1"}', values: '100x40'}
      - {series: 'edgebft_data_size_bytes{job="edgebft",replica="1"}', values: '1000x40'}
    alert_rule_test:
      - {alertname: EdgebftDisk, eval_time: 5m}
      - alertname: EdgebftDisk
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, problem: slow, job: edgebft, replica: "0"}
            exp_annotations: {summary: 'edgebft: the p99 log sync time of replica 0 is 850ms'}
          - exp_labels: {severity: warning, problem: full, job: edgebft, replica: "1"}
            exp_annotations: {summary: 'edgebft: the disk of replica 1 has 10% left'}

  - name: portals and backups
    interval: 1m
    input_series:
      - {series: 'up{job="portal",instance="a"}', values: '0x20'}
      - {series: 'edgebft_portal_certificate_age_seconds{job="portal",instance="b"}', values: '0+60x20'}
      - {series: 'edgebft_portal_certificate_age_seconds{job="portal",instance="c"}', values: '1x20'}
      - {series: 'edgebft_portal_tls_expiry_timestamp_seconds{job="portal",instance="c"}', values: '1210000x20'}
      - {series: 'edgebft_backup_timestamp_seconds{cluster="7"}', values: '-172400x20'}
    alert_rule_test:
      - {alertname: EdgebftPortal, eval_time: 4m}
      - {alertname: EdgebftBackupOld, eval_time: 4m}
      - alertname: EdgebftPortal
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: critical, problem: stale, job: portal, instance: a}
            exp_annotations: {summary: 'a: the portal is down or receives no blocks'}
          - exp_labels: {severity: critical, problem: stale, job: portal, instance: b}
            exp_annotations: {summary: 'b: the portal is down or receives no blocks'}
          - exp_labels: {severity: warning, problem: certificate, job: portal, instance: c}
            exp_annotations: {summary: 'c: a certificate of the portal expires within 14 days'}
      - alertname: EdgebftBackupOld
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, cluster: "7"}
            exp_annotations: {summary: 'cluster 7: no complete backup for two days'}

  - name: follower disks
    interval: 1m
    input_series:
      - {series: 'edgebft_follower_storage_errors_total{job="followers",follower="relay-0"}', values: '0x5 1x200'}
    alert_rule_test:
      - alertname: EdgebftFollowerDisk
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, job: followers, follower: relay-0}
            exp_annotations: {summary: 'followers: relay-0 cannot write its files; check its disk'}
      - {alertname: EdgebftFollowerDisk, eval_time: 3h}

  - name: followers
    interval: 1m
    input_series:
      - {series: 'up{job="followers",instance="a"}', values: '0x30'}
      - {series: 'edgebft_follower_ready{job="followers",follower="leaf-cut",check="ready"}', values: '0x30'}
      - {series: 'edgebft_follower_ready{job="followers",follower="leaf-cut",check="caught-up"}', values: '0x30'}
      - {series: 'edgebft_follower_ready{job="followers",follower="leaf-slow",check="ready"}', values: '1x30'}
      - {series: 'edgebft_follower_ready{job="followers",follower="leaf-slow",check="caught-up"}', values: '0x30'}
      - series: 'edgebft_follower_certificate_expiry_timestamp_seconds{job="followers",follower="relay-0"}'
        values: '2592600x30'
      - {series: 'edgebft_follower_forgeries_total{job="followers",follower="relay-0"}', values: '1x80 2x20'}
      - {series: 'edgebft_follower_forgeries_total{job="followers",follower="relay-1"}', values: '0x100'}
    alert_rule_test:
      - {alertname: EdgebftFollower, eval_time: 4m}
      - alertname: EdgebftFollower
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: warning, problem: down, job: followers, instance: a}
            exp_annotations: {summary: 'a: the follower is down'}
          - exp_labels: {severity: warning, problem: no-upstream, job: followers, follower: leaf-cut}
            exp_annotations: {summary: 'followers: leaf-cut is cut off from the quorum or far behind, so its reads are stale'}
          - exp_labels: {severity: warning, problem: behind, job: followers, follower: leaf-slow}
            exp_annotations: {summary: 'followers: leaf-slow has not caught up for 10 minutes'}
          - exp_labels: {severity: warning, problem: certificate, job: followers, follower: relay-0}
            exp_annotations: {summary: 'followers: the certificate of relay-0 expires within 30 days'}
      - alertname: EdgebftForgery
        eval_time: 5m
        exp_alerts: &forgery
          - exp_labels: {severity: critical, job: followers, follower: relay-0}
            exp_annotations: {summary: 'followers: relay-0 rejected forged data; its log names the sender'}
      - {alertname: EdgebftForgery, eval_time: 70m}
      - {alertname: EdgebftForgery, eval_time: 90m, exp_alerts: *forgery}

  - name: proved ages
    interval: 1m
    input_series:
      - {series: 'edgebft_follower_ready{job="followers",follower="leaf-old",check="ready"}', values: '1x70'}
      - {series: 'edgebft_follower_ready{job="followers",follower="leaf-new",check="ready"}', values: '1x70'}
      - {series: 'edgebft_follower_proved_age_seconds{job="followers",follower="leaf-new"}', values: '2x70'}
      - {series: 'edgebft_portal_proved_age_seconds{job="portal",instance="a"}', values: '0+60x70'}
    alert_rule_test:
      - alertname: EdgebftFollower
        eval_time: 65m
        exp_alerts:
          - exp_labels: {severity: warning, problem: unproved, job: followers, follower: leaf-old}
            exp_annotations: {summary: 'followers: leaf-old cannot prove the age of its state'}
      - alertname: EdgebftPortal
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: critical, problem: stale, job: portal, instance: a}
            exp_annotations: {summary: 'a: the portal is down or receives no blocks'}

  - name: one of five relays is barred
    interval: 1m
    input_series:
      - {series: 'edgebft_relays{job="edgebft",state="enrolled"}', values: '5x30'}
      - {series: 'edgebft_relays{job="edgebft",state="gossiping"}', values: '5x5 0x25'}
      - {series: 'edgebft_relays{job="edgebft",state="barred"}', values: '0x5 1x25'}
      - {series: 'edgebft_relays{job="edgebft-small",state="enrolled"}', values: '2x30'}
      - {series: 'edgebft_relays{job="edgebft-small",state="gossiping"}', values: '0x30'}
    alert_rule_test:
      - {alertname: EdgebftRelayBarred, eval_time: 4m}
      - alertname: EdgebftRelayBarred
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: critical, job: edgebft}
            exp_annotations: {summary: 'edgebft: relays barred for cheating: 1'}
      - {alertname: EdgebftGossipInactive, eval_time: 18m}
      - alertname: EdgebftGossipInactive
        eval_time: 25m
        exp_alerts:
          - exp_labels: {severity: warning, job: edgebft}
            exp_annotations: {summary: 'edgebft: PAG is inactive, so all relays pull blocks from the validators'}

  - name: memory for two states
    interval: 1m
    input_series:
      # Replica d holds a second state only during a transfer.
      - {series: 'edgebft_memory_live_bytes{instance="a"}', values: '40x20'}
      - {series: 'edgebft_memory_limit_bytes{instance="a"}', values: '100x20'}
      - {series: 'edgebft_follower_memory_live_bytes{instance="b"}', values: '40x20'}
      - {series: 'edgebft_follower_memory_limit_bytes{instance="b"}', values: '100x20'}
      - {series: 'edgebft_portal_memory_live_bytes{instance="c"}', values: '40x20'}
      - {series: 'edgebft_portal_memory_limit_bytes{instance="c"}', values: '100x20'}
      - {series: 'edgebft_memory_live_bytes{instance="d"}', values: '30x10 60x5 30x5'}
      - {series: 'edgebft_memory_limit_bytes{instance="d"}', values: '100x20'}
    alert_rule_test:
      - {alertname: EdgebftMemory, eval_time: 5m}
      - alertname: EdgebftMemory
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations:
              summary: 'a needs 40% of its memory limit, and twice that in a state transfer'
              remedy: &set-budget >-
                Set the budget with "edgebft portal param state_budget SIZE" for a marketplace,
                or "edgebft cluster upgrade DIR --set state_budget=SIZE" for a store.
          - exp_labels: {severity: warning, instance: b}
            exp_annotations:
              summary: 'b needs 40% of its memory limit, and twice that in a state transfer'
              remedy: *set-budget
          - exp_labels: {severity: warning, instance: c}
            exp_annotations:
              summary: 'c needs 40% of its memory limit, and twice that in a state transfer'
              remedy: *set-budget

  - name: the state approaches the transfer limit
    interval: 1m
    input_series:
      - {series: 'edgebft_state_bytes{job="edgebft"}', values: '0+10x10'}
      - {series: 'edgebft_state_limit_bytes{job="edgebft"}', values: '100x10'}
      - {series: 'edgebft_follower_state_bytes{job="followers"}', values: '0+10x10'}
      - {series: 'edgebft_follower_state_limit_bytes{job="followers"}', values: '100x10'}
    alert_rule_test:
      - {alertname: EdgebftStateSize, eval_time: 5m}
      - alertname: EdgebftStateSize
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: warning, job: edgebft}
            exp_annotations:
              summary: 'edgebft: the state has 60% of the size that can be transferred or backed up'
              remedy: *set-budget
          - exp_labels: {severity: warning, job: followers}
            exp_annotations:
              summary: 'followers: the state has 60% of the size that can be transferred or backed up'
              remedy: *set-budget
      - alertname: EdgebftStateSize
        eval_time: 9m
        exp_alerts:
          - exp_labels: {severity: critical, job: edgebft}
            exp_annotations:
              summary: 'edgebft: the state has 90% of the size that can be transferred or backed up'
              remedy: *set-budget
          - exp_labels: {severity: critical, job: followers}
            exp_annotations:
              summary: 'followers: the state has 90% of the size that can be transferred or backed up'
              remedy: *set-budget

  - name: a store fills its budget, and a marketplace keeps history until it is too young to be pruned
    interval: 1m
    input_series:
      - {series: 'edgebft_state_used_bytes{job="edgebft-store"}', values: '79 85 0x8'}
      - {series: 'edgebft_state_history_bytes{job="edgebft-store"}', values: '0x10'}
      - {series: 'edgebft_state_budget_bytes{job="edgebft-store"}', values: '100x10'}
      - {series: 'edgebft_state_used_bytes{job="edgebft-market"}', values: '90 90 90 99x7'}
      - {series: 'edgebft_state_history_bytes{job="edgebft-market"}', values: '70x10'}
      - {series: 'edgebft_state_budget_bytes{job="edgebft-market"}', values: '100x10'}
      - {series: 'edgebft_state_used_bytes{job="edgebft-no-budget"}', values: '500x10'}
      - {series: 'edgebft_state_history_bytes{job="edgebft-no-budget"}', values: '0x10'}
    alert_rule_test:
      - {alertname: EdgebftStateBudget, eval_time: 0m}
      - alertname: EdgebftStateBudget
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: warning, job: edgebft-store}
            exp_annotations:
              summary: "edgebft-store: data that is not pruned fills 85% of the state's budget"
              remedy: *set-budget
      - {alertname: EdgebftStateBudget, eval_time: 7m}
      - alertname: EdgebftStateBudget
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: critical, job: edgebft-market}
            exp_annotations:
              summary: "edgebft-market: the state fills 99% of its budget, and refuses new data when full"
              remedy: *set-budget

  - name: a site loses its uplink, and its backlog grows
    interval: 1m
    input_series:
      - {series: 'edgebft_portal_hub_up{job="portal",instance="a"}', values: '0x100'}
      - {series: 'edgebft_portal_hub_up{job="portal",instance="b"}', values: '1x40 0x60'}
      - {series: 'edgebft_portal_peer_acknowledged_total{job="portal",peer="7"}', values: '0+1x40 40x60'}
      - {series: 'edgebft_portal_peer_backlog{job="portal",peer="7"}', values: '1x40 1+1x60'}
      - {series: 'edgebft_portal_peer_window{job="portal",peer="7"}', values: '100x100'}
      - {series: 'edgebft_portal_peer_frozen{job="portal",peer="7"}', values: '0x100'}
    alert_rule_test:
      - {alertname: EdgebftFederation, eval_time: 50m}
      - alertname: EdgebftFederation
        eval_time: 99m
        exp_alerts:
          - exp_labels: {severity: warning, problem: uplink, job: portal}
            exp_annotations: {summary: 'portal: no portal of the site reaches the hub'}
          - exp_labels: {severity: warning, problem: stalled, job: portal, peer: '7'}
            exp_annotations: {summary: 'portal: chain 7 acknowledges no payments'}
          - exp_labels: {severity: critical, problem: backlog, job: portal, peer: '7'}
            exp_annotations: {summary: 'portal: the backlog to chain 7 exceeds half of its limit'}

  - name: a frozen peer alerts until an hour has passed and its money is paid out
    interval: 5m
    input_series:
      - {series: 'edgebft_portal_peer_frozen{job="portal",peer="7"}', values: '0 1x14'}
      - {series: 'edgebft_portal_peer_unclaimed_tokens{job="portal",peer="7"}', values: '0 9x7 0x7'}
      - {series: 'edgebft_portal_peer_backlog{job="portal",peer="7"}', values: '99x14'}
      - {series: 'edgebft_portal_peer_window{job="portal",peer="7"}', values: '100x14'}
      - {series: 'edgebft_portal_peer_acknowledged_total{job="portal",peer="7"}', values: '0x14'}
    alert_rule_test:
      - alertname: EdgebftFederation
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, problem: frozen, job: portal, peer: '7'}
            exp_annotations: {summary: 'portal: chain 7 was frozen'}
          - exp_labels: {severity: warning, problem: unclaimed, job: portal, peer: '7'}
            exp_annotations: {summary: 'portal: chain 7 has unclaimed money'}
      - {alertname: EdgebftFederation, eval_time: 65m}
