suite: stress
doc: "every protocol with default options: under overload, on low-bandwidth links, after a load spike and with each replica crashed in turn"
question: "Does any protocol collapse under overload, on low-bandwidth links, after a load spike or with a crashed replica?"
mode: sim
quick_cpu: 440s
base:
  f: 1
  client_hosts: 16
  topology: lan
  costs: pi4
  workload: {app: micro, kind: closed, timeout: 1h}
  window: {warmup: 1s, measure: 2s, cooldown: 0s}
  checks: {linearizability: false}
# Closed loops. Most protocols reach their knee between 512 and 2,048 clients. A window covers at least one round of
# requests of the slowest protocol, and begins when the first timeouts have had the time to expire.
# Variants are named for 3f+1 replicas. Minimmit needs 5f+1, and so has 6 and 26.
matrix:
  protocol: [pbft, rbft, aardvark, xpaxos, etcd-raft, aliph, azyzzyva, quorum, chain, zlight, r-aliph, hotstuff, jolteon, kauri, tendermint, simplex, minimmit, bullshark, spinning, prime]
  variant:
    n4-512: {clients: 512, window.measure: 1s}
    n4-2048: {clients: 2048}
    n4-8192: {clients: 8192, window.warmup: 2s, window.measure: 6s}
    n16-1024: {f: 5, clients: 1024}
    n16-8192: {f: 5, clients: 8192, window.warmup: 3s, window.measure: 3s}
runs:
  # An open loop far above every peak. Its backlog only grows, so the run does not wait for it. The quiet start measures
  # the latency without queues, which shows that the protocol is the limit and not the number of clients.
  - name: open
    set: {clients: 8192, workload.kind: open, window.warmup: 2s, window.measure: 6s, checks.liveness: false, checks.liveness_bound: 1ms}
    matrix:
      protocol: [pbft, rbft, aardvark, xpaxos, etcd-raft, aliph, azyzzyva, quorum, chain, zlight, r-aliph, hotstuff, jolteon, kauri, tendermint, simplex, minimmit, bullshark, spinning, prime]
      variant:
        n4-200k: {workload.arrivals: "piecewise:0s=100/s,300ms=200k/s"}
  # A window covers about ten rounds of requests, or more. With fixed timing the nodes start from the timeouts of a LAN,
  # as in a deployed cluster.
  - name: thin
    set: {clients: 16, checks.liveness_bound: 1h}
    matrix:
      protocol: [pbft, rbft, aardvark, xpaxos, etcd-raft, aliph, azyzzyva, quorum, chain, zlight, r-aliph, hotstuff, jolteon, kauri, tendermint, simplex, minimmit, bullshark, spinning, prime]
      timing: [derived, fixed, long]
      variant:
        4g-128B: {topology: 4g, workload.request_bytes: 128B, window.warmup: 5s, window.measure: 20s}
        4g-17kB: {topology: 4g, workload.request_bytes: 17kB, window.warmup: 5s, window.measure: 20s}
        lte-m-1kB: {topology: lte-m, workload.request_bytes: 1kB, window.warmup: 15s, window.measure: 60s}
        lte-m-17kB: {topology: lte-m, workload.request_bytes: 17kB, window.warmup: 60s, window.measure: 300s}
        nb-iot-128B: {topology: nb-iot, workload.request_bytes: 128B, window.warmup: 120s, window.measure: 600s}
        nb-iot-17kB: {topology: nb-iot, workload.request_bytes: 17kB, window.warmup: 20m, window.measure: 2h}
  # A spike at ten times the peak leaves 90 s of work, so this setting has low peaks: 4 kB over 25 Mbit/s.
  - name: spike-peak
    set: {topology: lan-25mbit, workload.request_bytes: 4kB, timing: long, window.warmup: 3s, window.measure: 10s}
    matrix:
      protocol: [pbft, rbft, aardvark, xpaxos, etcd-raft, aliph, azyzzyva, quorum, chain, zlight, r-aliph, hotstuff, jolteon, kauri, tendermint, simplex, minimmit, bullshark, spinning, prime]
      clients: [32, 128]
  # A tenth of the peak, and in between 11 times the peak. The claim spike-size fails if a peak outgrows its rate.
  # Aliph and R-Aliph begin with a short burst, which takes them to Chain: with several clients they never return to Quorum.
  # RBFT's clients pipeline, so its requests wait for the whole backlog after their invocation; hence the liveness bound.
  - name: spike
    set: {topology: lan-25mbit, workload.request_bytes: 4kB, workload.kind: open, clients: 1024, window.warmup: 3s, window.measure: 350s, checks.liveness_bound: 5m}
    matrix:
      variant:
        pbft: {protocol: pbft, workload.arrivals: "piecewise:0s=24/s,10s=2640/s,20s=24/s"}
        rbft: {protocol: rbft, workload.arrivals: "piecewise:0s=17/s,10s=1870/s,20s=17/s"}
        aardvark: {protocol: aardvark, workload.arrivals: "piecewise:0s=24/s,10s=2640/s,20s=24/s"}
        xpaxos: {protocol: xpaxos, workload.arrivals: "piecewise:0s=43/s,10s=4730/s,20s=43/s"}
        etcd-raft: {protocol: etcd-raft, workload.arrivals: "piecewise:0s=30/s,10s=3300/s,20s=30/s"}
        aliph: {protocol: aliph, workload.arrivals: "piecewise:0s=5k/s,20ms=71/s,10s=7810/s,20s=71/s"}
        azyzzyva: {protocol: azyzzyva, workload.arrivals: "piecewise:0s=24/s,10s=2640/s,20s=24/s"}
        quorum: {protocol: quorum, workload.arrivals: "piecewise:0s=24/s,10s=2640/s,20s=24/s"}
        chain: {protocol: chain, workload.arrivals: "piecewise:0s=71/s,10s=7810/s,20s=71/s"}
        zlight: {protocol: zlight, workload.arrivals: "piecewise:0s=24/s,10s=2640/s,20s=24/s"}
        r-aliph: {protocol: r-aliph, workload.arrivals: "piecewise:0s=5k/s,20ms=71/s,10s=7810/s,20s=71/s"}
        hotstuff: {protocol: hotstuff, workload.arrivals: "piecewise:0s=19/s,10s=2090/s,20s=19/s"}
        jolteon: {protocol: jolteon, workload.arrivals: "piecewise:0s=19/s,10s=2090/s,20s=19/s"}
        kauri: {protocol: kauri, workload.arrivals: "piecewise:0s=18/s,10s=1980/s,20s=18/s"}
        tendermint: {protocol: tendermint, workload.arrivals: "piecewise:0s=16/s,10s=1760/s,20s=16/s"}
        simplex: {protocol: simplex, workload.arrivals: "piecewise:0s=19/s,10s=2090/s,20s=19/s"}
        minimmit: {protocol: minimmit, workload.arrivals: "piecewise:0s=19/s,10s=2090/s,20s=19/s"}
        bullshark: {protocol: bullshark, workload.arrivals: "piecewise:0s=42/s,10s=4620/s,20s=42/s"}
        spinning: {protocol: spinning, workload.arrivals: "piecewise:0s=16/s,10s=1760/s,20s=16/s"}
        prime: {protocol: prime, workload.arrivals: "piecewise:0s=35/s,10s=3850/s,20s=35/s"}
  # The load of the run dead of the suite rivals. The window includes the crash.
  - name: dead
    set: {costs: server, clients: 16, client_hosts: 4, workload.request_bytes: 8B, workload.reply_bytes: 8B, workload.think: 50ms, window.warmup: 2s, window.measure: 18s}
    matrix:
      protocol: [pbft, rbft, aardvark, xpaxos, etcd-raft, aliph, azyzzyva, quorum, chain, zlight, r-aliph, hotstuff, jolteon, kauri, tendermint, simplex, minimmit, bullshark, spinning, prime]
      variant:
        none: {}
        replica 0: {faults: [{kind: crash, at: 3s, nodes: [0]}]}
        replica 1: {faults: [{kind: crash, at: 3s, nodes: [1]}]}
        replica 2: {faults: [{kind: crash, at: 3s, nodes: [2]}]}
        replica 3: {faults: [{kind: crash, at: 3s, nodes: [3]}]}
  # The marketplace on lossy private links, with about 1 and 4 times the clients of the knee.
  - name: market
    set: {topology: t1-site, client_hosts: 64, workload.app: channels}
    matrix:
      protocol: [quorum, chain, rbft, xpaxos]
      variant:
        n4-2048: {clients: 2048, window.warmup: 3s, window.measure: 4s}
        n4-8192: {clients: 8192, window.warmup: 8s, window.measure: 6s}
  # R-Aliph leaves Chain once, after 5 s, to measure Aardvark. The runs above show that dip; these begin after it.
  - name: after-trial
    set: {protocol: r-aliph, clients: 8192, window.measure: 2s}
    matrix:
      variant:
        n4-8192: {window.warmup: 8s}
        n4-200k: {workload.kind: open, workload.arrivals: "piecewise:0s=100/s,300ms=200k/s", window.warmup: 12s, checks.liveness: false, checks.liveness_bound: 1ms}
  # One shared channel. The slowest protocols need 6 s for one round of 8,192 empty requests, and 13 s for one of
  # transactions. All clients start at once, and the warm-up lasts until their timeouts have adapted.
  - name: channel
    set: {topology: site-2.4ghz, costs: topology, client_hosts: 64, window.warmup: 5s, window.measure: 10s}
    matrix:
      protocol: [quorum, chain, rbft, xpaxos, pbft]
      workload.app: [micro, channels]
      variant:
        n4-512: {clients: 512}
        n4-2048: {clients: 2048, window.warmup: 10s, window.measure: 15s}
        n4-8192: {clients: 8192, window.warmup: 20s, window.measure: 20s}
  - name: channel-open
    set: {topology: site-2.4ghz, costs: topology, client_hosts: 64, clients: 8192, workload.kind: open, window.warmup: 20s, window.measure: 20s, checks.liveness: false, checks.liveness_bound: 1ms}
    matrix:
      protocol: [quorum, chain, rbft, xpaxos, pbft]
      variant:
        n4-50k: {workload.arrivals: "piecewise:0s=100/s,300ms=50k/s"}
  # The marketplace through a crash. Each device sends a request every 15 s, so most devices miss the failover.
  - name: failover
    set: {workload.app: channels, workload.timeout: 10s, window.warmup: 2s, window.measure: 30s, workload.kind: open, workload.arrivals: poisson, workload.rate: 20/s, clients: 300}
    matrix:
      protocol: [pbft, quorum, chain, aliph, rbft, xpaxos]
      topology: [t1-site, site-2.4ghz, lan]
      variant:
        replica 0: {faults: [{kind: crash, at: 3s, nodes: [0]}]}
        replica 1: {faults: [{kind: crash, at: 3s, nodes: [1]}]}
        replica 2: {faults: [{kind: crash, at: 3s, nodes: [2]}]}
        replica 3: {faults: [{kind: crash, at: 3s, nodes: [3]}]}
        replicas 0 and 1: {f: 2, faults: [{kind: crash, at: 3s, nodes: [0, 1]}]}
        replicas 2 and 3: {f: 2, faults: [{kind: crash, at: 3s, nodes: [2, 3]}]}
        replicas 5 and 6: {f: 2, faults: [{kind: crash, at: 3s, nodes: [5, 6]}]}
        # One pool: with a host per device, an arrival can wait for its own device, which makes the run invalid.
        16 devices: {clients: 16, client_hosts: 1, workload.rate: 2/s, faults: [{kind: crash, at: 3s, nodes: [0]}]}
        restart: {faults: [{kind: crash, at: 3s, for: 10s, nodes: [0]}]}
  # The first f leaders crash under 40 to 50 % of the goodput that PBFT keeps with f replicas down. With f=1, a window
  # has room for more than twice PBFT's outage.
  - name: failover-busy
    set: {workload.app: channels, workload.timeout: 10s, window.warmup: 2s, window.measure: 12s, workload.kind: open, workload.arrivals: poisson, clients: 4096, client_hosts: 64}
    matrix:
      protocol: [pbft, quorum, chain, aliph, rbft, xpaxos]
      variant:
        t1-f1: {topology: t1-site, workload.rate: 2300/s, window.measure: 22s, faults: [{kind: crash, at: 3s, nodes: [0]}]}
        t1-f2: {topology: t1-site, workload.rate: 2100/s, f: 2, faults: [{kind: crash, at: 3s, nodes: [0, 1]}]}
        lan-f1: {workload.rate: 2300/s, faults: [{kind: crash, at: 3s, nodes: [0]}]}
        lan-f2: {workload.rate: 2150/s, f: 2, faults: [{kind: crash, at: 3s, nodes: [0, 1]}]}
  # The same on the shared channel, where RBFT has a lower peak and therefore its own rates.
  - name: failover-limit
    set: {workload.app: channels, workload.timeout: 10s, window.warmup: 2s, window.measure: 12s, workload.kind: open, workload.arrivals: poisson, clients: 4096, client_hosts: 64}
    matrix:
      protocol: [pbft, quorum, chain, aliph, rbft, xpaxos]
      variant:
        channel-f1: {topology: site-2.4ghz, workload.rate: 1200/s, window.measure: 22s, faults: [{kind: crash, at: 3s, nodes: [0]}]}
        channel-f2: {topology: site-2.4ghz, workload.rate: 650/s, f: 2, faults: [{kind: crash, at: 3s, nodes: [0, 1]}]}
        rbft-f1: {topology: site-2.4ghz, workload.rate: 500/s, faults: [{kind: crash, at: 3s, nodes: [0]}]}
        rbft-f2: {topology: site-2.4ghz, workload.rate: 150/s, f: 2, faults: [{kind: crash, at: 3s, nodes: [0, 1]}]}
  # Closed loops near the peak. The leader survives, so PBFT does not pause, whereas a composition has to switch.
  - name: failover-peak
    set: {workload.app: channels, workload.timeout: 10s, window.warmup: 2s, window.measure: 20s, clients: 1024, client_hosts: 64}
    matrix:
      protocol: [pbft, quorum, chain, aliph]
      topology: [t1-site, site-2.4ghz, lan]
      variant:
        replica 2: {faults: [{kind: crash, at: 3s, nodes: [2]}]}
        replicas 2 and 3: {f: 2, faults: [{kind: crash, at: 3s, nodes: [2, 3]}]}
  - name: degraded
    set: {workload.app: channels, workload.timeout: 10s, window.warmup: 8s, window.measure: 6s, clients: 1024, client_hosts: 64}
    matrix:
      protocol: [pbft, quorum, chain, aliph]
      topology: [t1-site, site-2.4ghz, lan]
      variant:
        replica 2: {faults: [{kind: crash, at: 1s, nodes: [2]}]}
        replicas 2 and 3: {f: 2, faults: [{kind: crash, at: 1s, nodes: [2, 3]}]}
  - name: contention
    set: {workload.app: channels, workload.timeout: 10s, window.warmup: 2s, window.measure: 6s, clients: 1024, client_hosts: 64}
    matrix:
      protocol: [pbft, quorum]
      topology: [t1-site, site-2.4ghz, lan]
      f: [1, 2]
  # The window begins 30 s after the restart, so the time to catch up counts against the composition.
  - name: failback
    set: {workload.app: channels, workload.timeout: 10s, window.warmup: 43s, window.measure: 10s, workload.kind: open, workload.arrivals: poisson, workload.rate: 20/s, clients: 300}
    matrix:
      protocol: [chain]
      topology: [t1-site, site-2.4ghz, lan]
      variant:
        replica 0: {faults: [{kind: crash, at: 3s, for: 10s, nodes: [0]}]}
        replica 3: {faults: [{kind: crash, at: 3s, for: 10s, nodes: [3]}]}
        replicas 2 and 3: {f: 2, faults: [{kind: crash, at: 3s, for: 10s, nodes: [2, 3]}]}
  # The setting of spike-peak with queues of 12 to 47 s, so that many requests outlast the backstop's first period.
  - name: deep
    set: {topology: lan-25mbit, workload.request_bytes: 4kB, clients: 8192, window.warmup: 120s, window.measure: 180s, checks.liveness_bound: 5m}
    matrix:
      protocol: [quorum, chain, rbft, xpaxos, pbft]
  # A request passes through seven regions several times, which takes longer than the default client_timeout_max.
  - name: long-chain
    set: {protocol: chain, topology: wan, costs: server, portals: 1, workload.app: savs, clients: 1024, window.warmup: 20s, window.measure: 120s}
    matrix:
      f: [5, 10]
exclude:
  - {protocol: [xpaxos, etcd-raft], variant: [replica 3, replicas 5 and 6]} # they have 2f+1 replicas
  - {protocol: rbft, variant: [channel-f1, channel-f2]}
  - {protocol: [pbft, quorum, chain, aliph, xpaxos], variant: [rbft-f1, rbft-f2]}
  - {run: [failover-busy, failover-peak, degraded, contention], topology: lan} # costly; see the profile full
  - {run: [failover-busy, failover-peak, degraded, contention], topology: t1-site, f: 2}
  - {protocol: [azyzzyva, r-aliph], f: 5} # costly, and close to zlight and aliph; see the profile full
columns: [longest_outage]
auto: {cap: 1h} # peak_tput at any latency
profiles:
  quick: # six protocols at the smaller size, and two more with a dead replica
    exclude:
      - {protocol: [aardvark, chain], run: ["", open, thin, spike-peak, spike, market, channel, channel-open]}
      - {protocol: [rbft, aliph, azyzzyva, zlight, jolteon, kauri, tendermint, simplex, minimmit, bullshark, spinning, prime]}
      - {protocol: [xpaxos, etcd-raft], variant: replica 3}
      - {f: 5}
      - {run: [failover-busy, failover-limit]}
      - {run: deep, protocol: [chain, xpaxos]}
      - {run: [failover, failover-peak, degraded, contention, failback], topology: [t1-site, lan]}
      - {f: 2}
  full:
    exclude:
      - {protocol: [xpaxos, etcd-raft], variant: [replica 3, replicas 5 and 6]}
      - {protocol: rbft, variant: [channel-f1, channel-f2]}
      - {protocol: [pbft, quorum, chain, aliph, xpaxos], variant: [rbft-f1, rbft-f2]}
    matrix.variant:
      n4-128: {clients: 128, window.warmup: 2s, window.measure: 4s}
      n4-512: {clients: 512, window.warmup: 2s, window.measure: 4s}
      n4-1024: {clients: 1024, window.warmup: 2s, window.measure: 4s}
      n4-2048: {clients: 2048, window.warmup: 5s, window.measure: 10s}
      n4-4096: {clients: 4096, window.warmup: 5s, window.measure: 10s}
      n4-8192: {clients: 8192, window.warmup: 5s, window.measure: 10s}
      n16-128: {f: 5, clients: 128, window.warmup: 2s, window.measure: 4s}
      n16-512: {f: 5, clients: 512, window.warmup: 2s, window.measure: 4s}
      n16-1024: {f: 5, clients: 1024, window.warmup: 2s, window.measure: 4s}
      n16-2048: {f: 5, clients: 2048, window.warmup: 5s, window.measure: 10s}
      n16-4096: {f: 5, clients: 4096, window.warmup: 5s, window.measure: 10s}
      n16-8192: {f: 5, clients: 8192, window.warmup: 5s, window.measure: 10s}
    runs[0].matrix.variant:
      n4-50k: {workload.arrivals: "piecewise:0s=100/s,300ms=50k/s", window.warmup: 5s, window.measure: 5s}
      n4-200k: {workload.arrivals: "piecewise:0s=100/s,300ms=200k/s", window.warmup: 5s, window.measure: 5s}
      n4-800k: {workload.arrivals: "piecewise:0s=100/s,300ms=800k/s", window.warmup: 5s, window.measure: 5s}
      n16-50k: {f: 5, workload.arrivals: "piecewise:0s=100/s,300ms=50k/s", window.warmup: 5s, window.measure: 5s}
      n16-200k: {f: 5, workload.arrivals: "piecewise:0s=100/s,300ms=200k/s", window.warmup: 5s, window.measure: 5s}
      n16-800k: {f: 5, workload.arrivals: "piecewise:0s=100/s,300ms=800k/s", window.warmup: 5s, window.measure: 5s}
    runs[1].matrix.variant:
      4g-128B: {topology: 4g, workload.request_bytes: 128B, window.warmup: 5s, window.measure: 60s}
      4g-1kB: {topology: 4g, workload.request_bytes: 1kB, window.warmup: 5s, window.measure: 60s}
      4g-4kB: {topology: 4g, workload.request_bytes: 4kB, window.warmup: 5s, window.measure: 60s}
      4g-17kB: {topology: 4g, workload.request_bytes: 17kB, window.warmup: 5s, window.measure: 60s}
      lte-m-128B: {topology: lte-m, workload.request_bytes: 128B, window.warmup: 15s, window.measure: 120s}
      lte-m-1kB: {topology: lte-m, workload.request_bytes: 1kB, window.warmup: 15s, window.measure: 120s}
      lte-m-4kB: {topology: lte-m, workload.request_bytes: 4kB, window.warmup: 30s, window.measure: 300s}
      lte-m-17kB: {topology: lte-m, workload.request_bytes: 17kB, window.warmup: 60s, window.measure: 20m}
      nb-iot-128B: {topology: nb-iot, workload.request_bytes: 128B, window.warmup: 2m, window.measure: 20m}
      nb-iot-1kB: {topology: nb-iot, workload.request_bytes: 1kB, window.warmup: 5m, window.measure: 1h}
      nb-iot-4kB: {topology: nb-iot, workload.request_bytes: 4kB, window.warmup: 10m, window.measure: 2h}
      nb-iot-17kB: {topology: nb-iot, workload.request_bytes: 17kB, window.warmup: 20m, window.measure: 6h}
figures:
  - {kind: metric-clients, name: load, where: {run: ""}, panel_by: f, y_scale: log, width: 180mm, title: "Throughput with up to 8,192 closed-loop clients"}
  - {kind: claims, name: overload, claims: [overload, overload-open, overload-r-aliph], by: workload.kind, panel_by: f, width: 240mm, y_label: "Share of the peak", title: "Throughput under overload, as a share of the peak"}
  - {kind: claims, name: thin, claims: [thin], by: workload.request_bytes, order: [128B, 1kB], panel_by: topology, width: 240mm, height: 170mm, y_label: "Default / long timeouts", title: "Throughput on low-bandwidth links with default timeouts, relative to very long timeouts"}
  - {kind: claims, name: thin-measured, claims: [thin-measured], by: workload.request_bytes, order: [128B, 1kB], panel_by: topology, width: 240mm, height: 170mm, y_label: "Measured / long timeouts", title: "Throughput on low-bandwidth links without a known topology, relative to very long timeouts"}
  - {kind: claims, name: spike, where: {run: spike}, claims: [spike, spike-quorum], width: 240mm, y_label: "Time needed / recovery time", title: "Recovery from a 10 s spike at 10 times the peak: time to drain the backlog at the peak rate, divided by the time until latency returns to normal"}
  - {kind: claims, name: dead, where: {run: dead}, claims: [dead, dead-backup, dead-r-aliph], by: variant, width: 240mm, y_label: "Share of the fault-free rate", title: "Throughput with one crashed replica, relative to the fault-free rate (for compositions, the fault-free rate of their Backup)"}
  - {kind: claims, name: failover, where: {run: [failover, failover-busy, failover-limit]}, claims: [failover-outage, failover-outage-xpaxos], by: variant, panel_by: topology, width: 240mm, height: 170mm, y_label: "Outage / PBFT's outage", title: "Time until service resumes after a leader crash, relative to PBFT"}
  - {kind: claims, name: degraded, where: {run: [failover-peak, degraded, contention]}, claims: [failover-goodput, degraded, contention], by: run, panel_by: topology, width: 240mm, y_label: "Share of PBFT's goodput", title: "Goodput of compositions in their Backup, relative to PBFT"}
  - {kind: latency-cdf, name: failback, where: {run: failback}, by: variant, panel_by: topology, width: 180mm, title: "Latency of Chain 30 s after its replicas restart"}
claims:
  - id: overload
    text: with 8,192 clients every protocol keeps 85 % of its peak
    check: {ratio: throughput, of: {run: "", clients: 8192}, over: peak_tput, to: {run: ""}, for_each: [protocol, f], except: [{protocol: r-aliph}], min: 0.85}
  - id: overload-rising
    text: with 2,048 clients every protocol keeps 85 % of its throughput with 512
    check: {ratio: throughput, of: {run: "", clients: 2048}, to: {run: "", clients: 512}, for_each: [protocol, f], min: 0.85}
  - id: overload-open
    text: under an open load far above the knee every protocol keeps 85 % of its peak
    check: {ratio: throughput, of: {run: open}, over: peak_tput, to: {run: ""}, for_each: [protocol, f], except: [{protocol: r-aliph}], min: 0.85}
  - id: overload-r-aliph
    text: after its trial of Aardvark, R-Aliph keeps 85 % of its peak under both kinds of load
    check: {ratio: throughput, of: {run: after-trial}, over: peak_tput, to: {run: ""}, for_each: [protocol, f], min: 0.85}
  - id: overload-market
    text: with 8,192 devices the marketplace keeps 85 % of its peak
    check: {ratio: throughput, of: {run: market, clients: 8192}, over: peak_tput, to: {run: market}, for_each: [protocol], min: 0.85}
  - id: overload-channel
    text: on a shared channel, each protocol keeps 85 % of its peak with 8,192 clients, in closed and open loops
    check: {ratio: throughput, of: {run: [channel, channel-open], clients: 8192}, over: peak_tput, to: {run: channel}, for_each: [protocol, workload.app, f], min: 0.85}
  - id: overload-channel-rising
    text: on a shared channel, each protocol keeps 85 % of its throughput from 512 to 2,048 clients
    check: {ratio: throughput, of: {run: channel, clients: 2048}, to: {run: channel, clients: 512}, for_each: [protocol, workload.app, f], min: 0.85}
  - id: deep
    text: behind queues of up to 47 s, each protocol keeps 85 % of its peak
    check: {ratio: throughput, of: {run: deep}, over: peak_tput, to: {run: spike-peak}, for_each: [protocol], except: [{protocol: quorum}], min: 0.85}
  - id: deep-quorum
    text: behind such a queue, Quorum keeps 85 % of the peak of PBFT, its Backup
    check: {ratio: throughput, of: {run: deep, protocol: quorum}, over: peak_tput, to: {run: spike-peak, protocol: pbft}, for_each: [protocol], min: 0.85}
  - id: chain-serves
    text: without faults and with derived timeouts, Chain is not served by its Backup
    check:
      value: backup_share
      where: {protocol: chain, fault_class: none, run: ["", open, thin, spike, market, channel, channel-open, deep, long-chain]}
      for_each: [protocol]
      except: [{timing: [fixed, long]}]
      max: 0
  - id: overload-views
    text: overload causes no view change (Aardvark, also as the Backup of R-Aliph, changes views by design)
    check: {value: view_changes, where: {run: ["", open, market, channel, channel-open]}, for_each: [protocol], except: [{protocol: [aardvark, r-aliph, etcd-raft]}], max: 0}
  - id: overload-elections
    text: overload causes no election in Raft after the first
    check: {value: view_changes, where: {run: ["", open], protocol: etcd-raft}, for_each: [protocol], max: 1}
  - id: thin
    text: "on thin links, derived timeouts give at least 80 % of the throughput with very long timeouts"
    check: {ratio: throughput, of: {run: thin, timing: derived}, to: {run: thin, timing: long}, for_each: [protocol, variant], min: 0.8}
    known:
      - where: {protocol: prime, variant: lte-m-17kB}
        value: 0.575
        reason: with this seed, one replica lags, and the decisions that a peer keeps sending to it repeat the requests and congest that peer's uplink
      - where: {protocol: [zlight, azyzzyva], variant: nb-iot-128B}
        value: 0.464
        reason: with this seed, the link delays one reply by 31 s, so its client aborts the instance, and the switch takes 292 s
  - id: thin-measured
    text: "on thin links, nodes that adapt from LAN timeouts reach at least 80 % of the throughput with very long timeouts"
    check: {ratio: throughput, of: {run: thin, timing: fixed}, to: {run: thin, timing: long}, for_each: [protocol, variant], min: 0.8}
    known:
      - where: {protocol: jolteon, variant: nb-iot-17kB}
        value: 0.796
        reason: seeds vary around the bound, and the backstop retransmits until the first round trip is measured
  - id: spike
    text: "after a load spike, the backlog drains at a third of the peak rate or faster"
    check: {ratio: spike_drain, of: {run: spike}, over: peak_tput, to: {run: spike-peak}, for_each: [protocol], except: [{protocol: quorum}], min: 0.334}
  # Quorum exceeds its Backup only while the clients of a closed loop happen to stay in step.
  - id: spike-quorum
    text: "after a load spike, Quorum's backlog drains at a third of the peak rate of PBFT, its Backup, or faster"
    check: {ratio: spike_drain, of: {run: spike, protocol: quorum}, over: peak_tput, to: {run: spike-peak, protocol: pbft}, for_each: [protocol], min: 0.334}
  - id: spike-size
    text: "the load spike offers at least 10 times the peak throughput"
    check: {ratio: spike_rate, of: {run: spike}, over: peak_tput, to: {run: spike-peak}, for_each: [protocol], except: [{protocol: quorum}], min: 10}
  - id: dead
    text: with any one replica dead a protocol keeps 70 % of its fault-free rate
    check:
      ratio: throughput
      of: {run: dead, fault_class: crash}
      to: {run: dead, variant: none}
      for_each: [protocol]
      except: [{protocol: [aliph, azyzzyva, quorum, chain, zlight, r-aliph]}]
      min: 0.7
  - id: dead-backup
    text: with any one replica dead a composition keeps 70 % of the fault-free rate of PBFT, its Backup
    check:
      ratio: throughput
      of: {run: dead, fault_class: crash, protocol: [aliph, azyzzyva, quorum, chain, zlight]}
      to: {run: dead, variant: none, protocol: pbft}
      for_each: [protocol]
      min: 0.7
  - id: dead-r-aliph
    text: with any one replica dead R-Aliph keeps 70 % of the fault-free rate of Aardvark, its Backup
    check:
      ratio: throughput
      of: {run: dead, fault_class: crash, protocol: r-aliph}
      to: {run: dead, variant: none, protocol: aardvark}
      for_each: [protocol]
      min: 0.7
  - id: failover-timeouts
    text: no request times out when f replicas crash under up to half of the remaining peak load
    check: {value: timed_out, where: {run: [failover, failover-busy, failover-limit]}, for_each: [protocol], max: 0}
    known:
      - where: {protocol: pbft, variant: channel-f2}
        value: 31
        reason: the outage of 7.7 s and its backlog outlast the request timeout of 10 s
      - where: {protocol: pbft, variant: channel-f1}
        value: 2
        reason: the outage of 4.4 s and its backlog outlast the request timeout of 10 s
      - where: {protocol: quorum, variant: channel-f2}
        value: 427
        reason: the outage of 7.6 s and its backlog outlast the request timeout of 10 s
  - id: failover-outage
    text: with f=1, service resumes within twice the time that PBFT needs after a leader crash
    check:
      ratio: longest_outage
      of: {run: [failover, failover-busy, failover-limit], variant: [replica 0, 16 devices, t1-f1, lan-f1, channel-f1]}
      to: {run: [failover, failover-busy, failover-limit], protocol: pbft}
      for_each: [topology, variant]
      except: [{protocol: [pbft, xpaxos]}]
      max: 2
  # A view change of XPaxos waits for 2Δ, which is half of PBFT's view change timeout, by default and when derived.
  - id: failover-outage-xpaxos
    text: XPaxos, which also waits for twice its delta, resumes within twice the time that PBFT needs
    check:
      ratio: longest_outage
      of: {run: [failover, failover-busy, failover-limit], protocol: xpaxos, variant: [replica 0, 16 devices, t1-f1, lan-f1, channel-f1]}
      to: {run: [failover, failover-busy, failover-limit], protocol: pbft}
      for_each: [topology, variant]
      max: 2
  - id: failover-goodput
    text: in 20 s that include a crash of f replicas, a composition keeps 85 % of the goodput of PBFT under the same crash
    check: {ratio: goodput, of: {run: failover-peak, protocol: [quorum, chain, aliph]}, to: {run: failover-peak, protocol: pbft}, for_each: [topology, f], min: 0.85}
    known:
      - where: {protocol: chain, topology: t1-site, f: 1}
        value: 0.805
        reason: it pauses to switch to its Backup, whereas PBFT keeps its primary and continues
      - where: {protocol: chain, topology: site-2.4ghz, f: 1}
        value: 0.803
        reason: it pauses to switch to its Backup, whereas PBFT keeps its primary and continues
      - where: {protocol: chain, topology: site-2.4ghz, f: 2}
        value: 0.755
        reason: it pauses to switch to its Backup, whereas PBFT keeps its primary and continues
      - where: {protocol: aliph, topology: t1-site, f: 1}
        value: 0.812
        reason: it pauses to switch to its Backup, whereas PBFT keeps its primary and continues
      - where: {protocol: aliph, topology: site-2.4ghz, f: 1}
        value: 0.837
        reason: it pauses to switch to its Backup, whereas PBFT keeps its primary and continues
      - where: {protocol: aliph, topology: site-2.4ghz, f: 2}
        value: 0.526
        reason: the crash interrupts its initial switch to Chain, and it pauses again to switch to its Backup
      - where: {protocol: quorum, topology: site-2.4ghz, f: 2}
        value: 0.844
        reason: the initial switch to the Backup outlasts the warm-up of 2 s
  - id: degraded
    text: while f replicas stay down, a composition keeps 85 % of the goodput of PBFT
    check: {ratio: goodput, of: {run: degraded, protocol: [quorum, chain, aliph]}, to: {run: degraded, protocol: pbft}, for_each: [topology, f], min: 0.85}
  - id: contention
    text: under contention, Quorum keeps 85 % of the goodput of PBFT
    check: {ratio: goodput, of: {run: contention, protocol: quorum}, to: {run: contention, protocol: pbft}, for_each: [topology, f], min: 0.85}
    known:
      - where: {topology: site-2.4ghz, f: 2}
        value: 0.411
        reason: the initial switch to the Backup outlasts the warm-up of 2 s
  - id: failback
    text: 30 s after the crashed replicas have restarted, Chain serves all requests again
    check: {value: backup_share, where: {run: failback}, for_each: [protocol], max: 0}
