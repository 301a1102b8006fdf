# SPDX-License-Identifier: Apache-2.0
# Alerts for edgebft clusters. Use one job per cluster, with a name that starts with edgebft.
# docs/operations/monitoring.md lists the action for each alert; alerts_test.yaml tests them.
groups:
  - name: edgebft
    rules:
      - alert: EdgebftStandsStill
        expr: |
          sum by (job) (edgebft_pending_requests) > 0
          and on (job) max by (job) (changes(edgebft_executed_height[1m])) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }}: requests are pending, but none is being executed"

      # Ledger time advances if more than f replicas have seen a recent tick, so no single replica can hide a stop.
      - record: job:ledger_time_stopped:count
        expr: |
          count by (job) (edgebft_tick_overdue_seconds >= 10)
          unless count by (job) (edgebft_tick_overdue_seconds < 10) > max by (job) (edgebft_faults_tolerated)
      - alert: EdgebftLedgerTime
        expr: |
          job:ledger_time_stopped:count
          and sum by (job) (edgebft_clock_reading{step="signed"}) < max by (job) (edgebft_quorum)
          and max by (job) (edgebft_clock_reading{step="requested"}) == 0
          and count by (job) (edgebft_tick_overdue_seconds) >= max by (job) (edgebft_quorum)
        for: 1m
        labels: {severity: critical, problem: no-collector}
        annotations:
          summary: "{{ $labels.job }}: ledger time stands still: no portal collects clock readings"
      - alert: EdgebftLedgerTime
        expr: |
          job:ledger_time_stopped:count
          and sum by (job) (edgebft_clock_reading{step="signed"}) < max by (job) (edgebft_quorum)
          and (
            max by (job) (edgebft_clock_reading{step="requested"}) == 1
            or count by (job) (edgebft_tick_overdue_seconds) < max by (job) (edgebft_quorum)
          )
        for: 1m
        labels: {severity: critical, problem: too-few-answers}
        annotations:
          summary: "{{ $labels.job }}: ledger time stands still: too few validators answer"
      - alert: EdgebftLedgerTime
        expr: |
          job:ledger_time_stopped:count
          and sum by (job) (edgebft_clock_reading{step="signed"}) >= max by (job) (edgebft_quorum)
        for: 1m
        labels: {severity: critical, problem: not-ordered}
        annotations:
          summary: "{{ $labels.job }}: ledger time stands still: the next tick is signed, but not ordered"
      - alert: EdgebftValidatorSilent
        expr: |
          max by (job, instance) (edgebft_clock_reading{step="signed"} == 0 or up == 0)
          and on (job) ALERTS{alertname="EdgebftLedgerTime", problem="too-few-answers"}
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }}: ledger time stands still, and {{ $labels.instance }} is down or signs no clock reading"
      # This covers a stop that ends before EdgebftLedgerTime fires, even between two scrapes.
      - alert: EdgebftLedgerTimeStopped
        expr: |
          count by (job) (edgebft_ledger_time_stops_total > edgebft_ledger_time_stops_total offset 15s)
          > max by (job) (edgebft_faults_tolerated)
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: ledger time stopped for more than 10 seconds"

      - alert: EdgebftNextFaultStops
        expr: |
          sum by (job) (edgebft_ready{check="caught-up"}) <= on (job) max by (job) (edgebft_quorum)
          or on (job) sum by (job) (up{job=~"edgebft.*"}) == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }}: {{ $value }} replicas have caught up; one more fault stops the cluster, or it has already stopped"

      # Counters reset when a replica restarts, so look back one day.
      - alert: EdgebftWrongData
        expr: |
          sum by (job, replica) (max_over_time(edgebft_root_mismatch_total[1d])) > 0
          or sum by (job, replica) (max_over_time(edgebft_storage_damage_total[1d])) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }}: replica {{ $labels.replica }} detected divergent state or corrupt data"

      - alert: EdgebftLeadersChange
        expr: max by (job) (increase(edgebft_view_changes_total[15m])) >= 4
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: {{ $value | humanize }} view changes within 15 minutes"

      - alert: EdgebftCertificateEnds
        expr: |
          edgebft_certificate_expiry_timestamp_seconds - time() < 30 * 86400
          and edgebft_certificate_expiry_timestamp_seconds - time() >= 7 * 86400
        labels: {severity: warning}
        annotations: &ends
          summary: "{{ $labels.job }}: certificate ({{ $labels.kind }}) of replica {{ $labels.replica }} expires in {{ $value | humanizeDuration }}"
      - alert: EdgebftCertificateEnds
        expr: edgebft_certificate_expiry_timestamp_seconds - time() < 7 * 86400
        labels: {severity: critical}
        annotations: *ends

      - alert: EdgebftDisk
        expr: histogram_quantile(0.99, sum by (job, replica, le) (rate(edgebft_log_sync_duration_seconds_bucket[5m]))) > 0.5
        for: 10m
        labels: {severity: warning, problem: slow}
        annotations:
          summary: "{{ $labels.job }}: the p99 log sync time of replica {{ $labels.replica }} is {{ $value | humanizeDuration }}"
      - alert: EdgebftDisk
        expr: edgebft_data_free_bytes / edgebft_data_size_bytes < 0.15
        for: 10m
        labels: {severity: warning, problem: full}
        annotations:
          summary: "{{ $labels.job }}: the disk of replica {{ $labels.replica }} has {{ $value | humanizePercentage }} left"

  # docs/operations/memory.md explains the budget and both limits.
  - name: edgebft-capacity
    rules:
      # History does not count, because a healthy marketplace fills its budget to 90 % with history.
      - alert: EdgebftStateBudget
        expr: |
          max by (job) ((edgebft_state_used_bytes - edgebft_state_history_bytes) / edgebft_state_budget_bytes) >= 0.8
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: data that is not pruned fills {{ $value | humanizePercentage }} of the state's budget"
          remedy: &set-budget >-
            Set the budget with "edgebft portal param state_budget SIZE" for a marketplace,
            or "edgebft cluster upgrade DIR --set state_budget=SIZE" for a store.
      # A marketplace stays this full only if it cannot prune, for example because its history is too young.
      - alert: EdgebftStateBudget
        expr: max by (job) (edgebft_state_used_bytes / edgebft_state_budget_bytes) >= 0.97
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }}: the state fills {{ $value | humanizePercentage }} of its budget, and refuses new data when full"
          remedy: *set-budget

      # A state transfer holds two states, and the garbage collector needs room beyond them.
      - alert: EdgebftMemory
        expr: |
          (
            edgebft_memory_live_bytes / edgebft_memory_limit_bytes
            or edgebft_follower_memory_live_bytes / edgebft_follower_memory_limit_bytes
            or edgebft_portal_memory_live_bytes / edgebft_portal_memory_limit_bytes
          ) > 1 / 3
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} needs {{ $value | humanizePercentage }} of its memory limit, and twice that in a state transfer"
          remedy: *set-budget

      - alert: EdgebftStateSize
        expr: |
          max by (job) (
            edgebft_state_bytes / edgebft_state_limit_bytes
            or edgebft_follower_state_bytes / edgebft_follower_state_limit_bytes
          ) > 0.5 <= 0.8
        labels: {severity: warning}
        annotations: &size
          summary: "{{ $labels.job }}: the state has {{ $value | humanizePercentage }} of the size that can be transferred or backed up"
          remedy: *set-budget
      - alert: EdgebftStateSize
        expr: |
          max by (job) (
            edgebft_state_bytes / edgebft_state_limit_bytes
            or edgebft_follower_state_bytes / edgebft_follower_state_limit_bytes
          ) > 0.8
        labels: {severity: critical}
        annotations: *size

  - name: edgebft-clocks
    rules:
      - alert: EdgebftClock
        expr: |
          abs(edgebft_clock_timestamp_seconds - timestamp(edgebft_clock_timestamp_seconds)) >= 10
          or abs(edgebft_portal_clock_timestamp_seconds - timestamp(edgebft_portal_clock_timestamp_seconds)) >= 10
          or abs(edgebft_gateway_clock_timestamp_seconds - timestamp(edgebft_gateway_clock_timestamp_seconds)) >= 10
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: the clock differs from that of Prometheus by {{ $value | humanizeDuration }}"

  # HTTP gateways need a job of their own, with a name that starts with gateway.
  - name: edgebft-gateways
    rules:
      - alert: EdgebftGateway
        expr: up{job=~"gateway.*"} == 0
        for: 5m
        labels: {severity: critical, problem: down}
        annotations:
          summary: "{{ $labels.instance }}: the gateway is down"
      - alert: EdgebftGateway
        expr: edgebft_gateway_ready == 0
        for: 1m
        labels: {severity: critical, problem: cannot-commit}
        annotations:
          summary: "{{ $labels.instance }}: the gateway cannot commit requests"
      - alert: EdgebftGateway
        expr: edgebft_gateway_writable == 0
        for: 1m
        labels: {severity: critical, problem: cannot-write}
        annotations:
          summary: "{{ $labels.instance }}: the gateway cannot write its files; check its disk"
      - alert: EdgebftGateway
        expr: edgebft_gateway_tls_expiry_timestamp_seconds - time() < 14 * 86400
        labels: {severity: warning, problem: certificate}
        annotations:
          summary: "{{ $labels.instance }}: a certificate of the gateway expires within 14 days"

  # Portals need a job of their own, with a name that starts with portal.
  - name: edgebft-portals-and-backups
    rules:
      - alert: EdgebftPortal
        expr: |
          up{job=~"portal.*"} == 0 or edgebft_portal_certificate_age_seconds > 60
          or edgebft_portal_proved_age_seconds > 60
        for: 5m
        labels: {severity: critical, problem: stale}
        annotations:
          summary: "{{ $labels.instance }}: the portal is down or receives no blocks"
      - alert: EdgebftPortal
        expr: edgebft_portal_commit_wait_seconds > 10
        for: 1m
        labels: {severity: critical, problem: cannot-commit}
        annotations:
          summary: "{{ $labels.instance }}: the portal cannot commit transactions"
      - alert: EdgebftPortal
        expr: edgebft_portal_ready == 0 unless edgebft_portal_commit_wait_seconds > 10
        for: 5m
        labels: {severity: warning, problem: not-ready}
        annotations:
          summary: "{{ $labels.instance }}: the portal is not ready; its /readyz has the reason"
      - alert: EdgebftPortal
        expr: edgebft_portal_writable == 0
        for: 1m
        labels: {severity: warning, problem: cannot-write}
        annotations:
          summary: "{{ $labels.instance }}: the portal cannot write its files; check its disk"
      - alert: EdgebftPortal
        expr: edgebft_portal_tls_expiry_timestamp_seconds - time() < 14 * 86400
        labels: {severity: warning, problem: certificate}
        annotations:
          summary: "{{ $labels.instance }}: a certificate of the portal expires within 14 days"

      - alert: EdgebftFederation
        expr: max by (job) (edgebft_portal_hub_up) == 0
        for: 15m
        labels: {severity: warning, problem: uplink}
        annotations:
          summary: "{{ $labels.job }}: no portal of the site reaches the hub"
      - alert: EdgebftFederation
        expr: |
          max by (job, peer) (edgebft_portal_peer_backlog and edgebft_portal_peer_frozen == 0) > 0
          unless max by (job, peer) (changes(edgebft_portal_peer_acknowledged_total[5m])) > 0
        for: 15m
        labels: {severity: warning, problem: stalled}
        annotations:
          summary: "{{ $labels.job }}: chain {{ $labels.peer }} acknowledges no payments"
      - alert: EdgebftFederation
        expr: |
          max by (job, peer) (
            edgebft_portal_peer_backlog / edgebft_portal_peer_window and edgebft_portal_peer_frozen == 0
          ) > 0.5
        labels: {severity: critical, problem: backlog}
        annotations:
          summary: "{{ $labels.job }}: the backlog to chain {{ $labels.peer }} exceeds half of its limit"
      # Freezing is permanent, so this alert ends after an hour.
      - alert: EdgebftFederation
        expr: |
          max by (job, peer) (edgebft_portal_peer_frozen) == 1
          and min by (job, peer) (min_over_time(edgebft_portal_peer_frozen[1h])) == 0
        labels: {severity: critical, problem: frozen}
        annotations:
          summary: "{{ $labels.job }}: chain {{ $labels.peer }} was frozen"
      - alert: EdgebftFederation
        expr: max by (job, peer) (edgebft_portal_peer_unclaimed_tokens) > 0
        labels: {severity: warning, problem: unclaimed}
        annotations:
          summary: "{{ $labels.job }}: chain {{ $labels.peer }} has unclaimed money"

      - alert: EdgebftBackupOld
        expr: time() - edgebft_backup_timestamp_seconds > 2 * 86400
        labels: {severity: warning}
        annotations:
          summary: "cluster {{ $labels.cluster }}: no complete backup for two days"

  # Relays and leaves need a job of their own, with a name that starts with followers.
  - name: edgebft-followers
    rules:
      - alert: EdgebftFollower
        expr: up{job=~"followers.*"} == 0
        for: 5m
        labels: {severity: warning, problem: down}
        annotations:
          summary: "{{ $labels.instance }}: the follower is down"
      - alert: EdgebftFollower
        expr: max by (job, follower) (edgebft_follower_ready{check="ready"}) == 0
        for: 5m
        labels: {severity: warning, problem: no-upstream}
        annotations:
          summary: "{{ $labels.job }}: {{ $labels.follower }} is cut off from the quorum or far behind, so its reads are stale"
      - alert: EdgebftFollower
        expr: |
          max by (job, follower) (edgebft_follower_ready{check="caught-up"}) == 0
          and on (job, follower) edgebft_follower_ready{check="ready"} == 1
        for: 10m
        labels: {severity: warning, problem: behind}
        annotations:
          summary: "{{ $labels.job }}: {{ $labels.follower }} has not caught up for 10 minutes"
      - alert: EdgebftFollower
        expr: |
          max by (job, follower) (edgebft_follower_ready{check="ready"}) == 1
          unless on (job, follower) edgebft_follower_proved_age_seconds
        for: 1h
        labels: {severity: warning, problem: unproved}
        annotations:
          summary: "{{ $labels.job }}: {{ $labels.follower }} cannot prove the age of its state"
      - alert: EdgebftFollower
        expr: min by (job, follower) (edgebft_follower_certificate_expiry_timestamp_seconds) - time() < 30 * 86400
        labels: {severity: warning, problem: certificate}
        annotations:
          summary: "{{ $labels.job }}: the certificate of {{ $labels.follower }} expires within 30 days"

      # A follower retries a failed write at least once an hour.
      - alert: EdgebftFollowerDisk
        expr: sum by (job, follower) (increase(edgebft_follower_storage_errors_total[2h])) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: {{ $labels.follower }} cannot write its files; check its disk"

      # A forgery may precede the first scrape, so a new series counts too.
      - alert: EdgebftForgery
        expr: |
          sum by (job, follower) (
            increase(edgebft_follower_forgeries_total[1h]) > 0
            or edgebft_follower_forgeries_total > 0 unless edgebft_follower_forgeries_total offset 1h
          )
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }}: {{ $labels.follower }} rejected forged data; its log names the sender"

      # These two read the replicas' metrics, because a relay can lie about its standing.
      - alert: EdgebftRelayBarred
        expr: max by (job) (edgebft_relays{state="barred"}) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }}: relays barred for cheating: {{ $value }}"
      - alert: EdgebftGossipInactive
        expr: |
          max by (job) (edgebft_relays{state="gossiping"}) == 0
          and max by (job) (edgebft_relays{state="enrolled"}) >= 5
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}: PAG is inactive, so all relays pull blocks from the validators"
