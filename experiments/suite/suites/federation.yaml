suite: federation
doc: "A ledger at each site and payments through a hub, compared with one cluster across the same sites on 4G uplinks"
question: "What does a ledger for each site gain, and when is one cluster the better choice?"
mode: sim
quick_cpu: 1m
# A site has four wired Raspberry Pi 4, and 100 devices that offer 10 transactions/s. The load of a site is fixed, so a
# federation's goodput grows with its sites by construction.
base:
  protocol: chain
  topology: site-wired
  clients: 100
  workload: {app: market, kind: open, rate: 10/s, keys: 100, timeout: 5s, options: {persistent: true, tick: 1s}}
  federation: {sites: 16, remote: 10%}
  window: {warmup: 10s, measure: 20s, cooldown: 0s}
matrix:
  variant: {federation: {}}
  federation.sites: [4, 16]
runs:
  - name: large
    set: {window.measure: 110s}
    matrix: {variant: {federation: {}}, federation.sites: [64]}
  # One cluster has a validator at each site, or four in all. It may be overloaded, so its liveness is not checked.
  - name: one-cluster
    set: {protocol: pbft, federation.hub.options.edge: true, checks: {liveness: false, liveness_bound: 5s}}
    matrix: {variant: {each: {federation.one_cluster: portals}}, federation.sites: [4, 16, 24, 32]}
  - name: small-cluster
    set: {protocol: pbft, federation.hub: {f: 1, options: {edge: true}}, checks: {liveness: false, liveness_bound: 5s}}
    matrix: {variant: {four: {federation.one_cluster: direct}}, federation.sites: [4, 16, 64]}
  # Transfers do not depend on each other, so only the outages decide which are served.
  - name: downtime
    set: {window.measure: 1m, workload.mix: {transfer: 1}}
    matrix: {variant: {federation: {}}, federation.downtime: [0%, 10%, 30%, 50%]}
  - name: cluster-downtime
    set:
      window.measure: 1m
      workload.mix: {transfer: 1}
      protocol: pbft
      federation.one_cluster: portals
      federation.hub.options.edge: true
      checks: {liveness: false, liveness_bound: 5s}
    matrix:
      variant: {each: {}, four: {federation.hub.f: 1}}
      federation.downtime: [0%, 10%, 30%, 50%]
      seed: {count: 3}
  - name: remote
    matrix:
      federation.remote: [1%, 10%, 50%, 100%]
  - name: protocols
    set: {federation.sites: 4}
    matrix:
      protocol: [quorum, chain, rbft, xpaxos]
  # Only remote payments. The sites are servers that take batches, so that they do not limit the hub.
  - name: hub
    set:
      topology: lan
      clients: 256
      client_hosts: 1
      gateways: {delay: 500ms, batch: 1024}
      workload: {kind: open, keys: 4, mix: {transfer: 1}, options: {tick: 1s, users: 8}}
      federation: {sites: 64, remote: 100%, hub: {topology: site-wired}}
      checks.linearizability: false
      window: {warmup: 6s, measure: 8s, cooldown: 0s}
    matrix:
      variant:
        1280 payments/s: {workload.rate: 20/s}
        3840 payments/s: {workload.rate: 60/s}
        8320 payments/s: {workload.rate: 130/s}
        14080 payments/s: {workload.rate: 220/s}
  - name: recovery
    set:
      topology: lan
      clients: 256
      client_hosts: 1
      gateways: {delay: 500ms, batch: 1024}
      workload: {kind: open, keys: 4, mix: {transfer: 1}, options: {tick: 1s, users: 8}}
      federation: {sites: 64, remote: 100%, hub: {topology: site-wired}, outages: [{at: 6s, for: 25s}]}
      checks.linearizability: false
      window: {warmup: 6s, measure: 50s, cooldown: 0s}
    matrix:
      variant:
        1280 payments/s: {workload.rate: 20/s}
        3840 payments/s: {workload.rate: 60/s}
  # The last cell of small-cluster again, as the only point of that series in the figure goodput.
  - name: small-cluster-64
    set: {protocol: pbft, federation.hub: {f: 1, options: {edge: true}}, checks: {liveness: false, liveness_bound: 5s}}
    matrix: {variant: {four: {federation.one_cluster: direct}}, federation.sites: [64]}
profiles:
  quick:
    base.federation.sites: 4
    runs[0].set: {}
    runs[0].matrix: {variant: {federation: {}}, federation.sites: [8]}
    runs[1].matrix: {variant: {each: {federation.one_cluster: portals}}, federation.sites: [4, 16]}
    runs[4].matrix.seed: {count: 1}
    runs[7].matrix.variant:
      1280 payments/s: {workload.rate: 20/s}
    runs[8].matrix.variant:
      320 payments/s: {workload.rate: 20/s, federation.sites: 16}
  full:
    runs[0].matrix: {variant: {federation: {}}, federation.sites: [64, 256]}
columns: [replicas, served_share, payments_arrived, settlement_p50, settlement_p99, payments_credited, uplink_bytes_per_req, hub_busy, backlog_recovery]
figures:
  - name: overview
    title: "A federation and one PBFT cluster across the same sites"
    kind: grid
    of: [downtime, arrivals]
    names:
      downtime: Transactions answered within 5 s
      arrivals: Payments that arrive within 5 s
      federation: Federation
      each: "One cluster, a validator per site"
      four: One cluster of four
    colours: {federation: vermilion}
    width: 7in
    height: 2.6in
  - name: goodput
    title: "Goodput with 10 transactions/s offered at each site, so that of a federation grows by construction"
    kind: latency-n
    by: variant
    where: {run: ["", large, one-cluster, small-cluster-64]}
    names: {federation: Federation, each: "One cluster, a validator per site", four: "One cluster of four"}
    x_label: Validators
    x_scale: log
    x_min: 3
    x_max: 1500
    y: goodput
  - name: downtime
    title: "Transactions answered within 5 s while the uplinks fail independently"
    kind: metric-axis
    by: variant
    where: {run: [downtime, cluster-downtime]}
    names: {federation: Federation, each: "One cluster, a validator per site", four: "One cluster of four"}
    x: federation.downtime
    x_label: Uplink downtime (%)
    y: served_share
    y_label: Share served
    y_max: 1.05
  - name: arrivals
    title: "Payments between sites that arrive within 5 s while the uplinks fail independently"
    kind: metric-axis
    by: variant
    where: {run: [downtime, cluster-downtime]}
    names: {federation: Federation, each: "One cluster, a validator per site", four: "One cluster of four"}
    x: federation.downtime
    x_label: Uplink downtime (%)
    y: payments_arrived
    y_label: Share arrived
    y_max: 1.05
  - name: settlement
    title: "Time until a remote payment is credited"
    kind: latency-n
    by: variant
    where: {run: ["", large]}
    names: {federation: Federation}
    x_label: Validators
    y: settlement_p50
    band: settlement_p99
    y_label: Settlement time (ms)
    y_scale: linear
    y_min: 0
  - name: uplink-bytes
    title: "Bytes on all uplinks per transaction, with 10 % remote payments"
    kind: metric-axis
    by: variant
    where: {run: ["", large, one-cluster, small-cluster]}
    names: {federation: Federation, each: "One cluster, a validator per site", four: "One cluster of four"}
    x: federation.sites
    y: uplink_bytes_per_req
    y_scale: log
  - name: gathering
    title: "The payments of one second share their proofs"
    kind: metric-axis
    where: {run: remote}
    x: federation.remote
    x_label: Remote payments (% of 10 transactions/s)
    y: uplink_bytes_per_payment
    y_label: Uplink bytes per payment
    y_scale: log
  - name: hub
    title: "Remote payments from 64 sites through a hub of four wired Raspberry Pi 4"
    kind: metric-axis
    where: {run: hub}
    x: variant
    x_label: Remote payments offered (1/s)
    x_scale: linear
    y: payments_credited
    y_max: 15000
    y_label: Credited (1/s)
  - name: recovery
    title: "Time to clear the backlog when all sites reconnect together after 25 s"
    kind: metric-axis
    where: {run: recovery}
    x: variant
    x_label: Remote payments offered (1/s)
    y: backlog_recovery
    y_label: Recovery time (ms)
claims:
  - id: settlement-median
    text: "on healthy 4G uplinks, the median remote payment is credited within 5 s, at any share and with any protocol"
    check: {value: settlement_p50, where: {run: [remote, protocols]}, for_each: [protocol], max: 5s}
  - id: settlement-tail
    text: "99 % of the remote payments are credited within 10 s, with any number of sites"
    check: {value: settlement_p99, where: {run: ["", large]}, for_each: [federation.sites], max: 10s}
  - id: served
    text: "with uplinks down half of the time, sites serve at least 99.9 % of their transactions"
    check: {value: served_share, where: {variant: federation, federation.downtime: 50%}, min: 0.999}
  - id: local-latency
    text: "with uplinks down half of the time, the median latency of a site changes by at most 5 %"
    check:
      ratio: latency_p50
      of: {variant: federation, federation.downtime: 50%}
      to: {variant: federation, federation.downtime: 0%}
      min: 0.95
      max: 1.05
  - id: payments-end
    text: "every payment ends after the outages"
    check: {value: payments_pending, where: {variant: federation, federation.downtime: 50%}, max: 0}
  - id: hub
    text: "a hub of four wired Raspberry Pi 4 settles at least 1,000 remote payments a second from 64 sites"
    check: {value: payments_credited, where: {run: hub, variant: 1280 payments/s}, min: 1000/s}
  - id: one-cluster-faster
    text: "across four connected sites, one cluster completes a transaction at least twice as fast as a remote payment"
    check:
      ratio: settlement_p50
      over: latency_p50
      of: {run: "", federation.sites: 4}
      to: {run: one-cluster, federation.sites: 4}
      min: 2
