suite: marketplace
doc: "goodput, latency and node scalability of Quorum, Chain, RBFT and XPaxos, with PBFT as the reference, under the four marketplace workloads on Raspberry Pi 4 that share a 2.4 GHz Wi-Fi channel"
question: "How do Quorum, Chain, RBFT and XPaxos perform under marketplace workloads on Raspberry Pis?"
mode: sim
quick_cpu: 225s
# No protocol or workload option is set: timeouts, ledger periods and the warm-up are derived from the topology.
base:
  protocol: pbft
  n: 4
  topology: site-2.4ghz
  client_hosts: 64 # device radios
  workload: {kind: closed}
  window: {measure: 3s, cooldown: 0s}
matrix:
  workload.app: [registrations, auctions, savs, channels]
  variant:
    quorum-gateway: {protocol: quorum, gateways: {count: 1, batch: 1024, delay: 0s}}
    quorum: {protocol: quorum}
    chain: {protocol: chain}
    rbft: {protocol: rbft}
    xpaxos: {protocol: xpaxos}
    pbft: {protocol: pbft}
  clients: [64, 256]
runs:
  - name: light
    set: {clients: 8, client_hosts: 8, window.measure: 5s}
    matrix:
      workload.app: [registrations, auctions, savs, channels]
      variant:
        quorum-gateway: {protocol: quorum, gateways: {count: 1, batch: 1024, delay: 0s}}
        quorum: {protocol: quorum}
        chain: {protocol: chain}
        rbft: {protocol: rbft}
        xpaxos: {protocol: xpaxos}
        pbft: {protocol: pbft}
      n: [4, 7, 16]
  # One load at or past the knee for each protocol and size. A window covers at least three request latencies, which is
  # less than an auction needs.
  - name: heavy-4
    set: {n: 4, window: {warmup: 3s, measure: 5s, cooldown: 0s}, checks.linearizability: false}
    matrix:
      workload.app: [registrations, auctions, savs, channels]
      variant:
        quorum-gateway: {protocol: quorum, gateways: {count: 1, batch: 1024, delay: 0s}, clients: 2048}
        quorum: {protocol: quorum, clients: 1280}
        chain: {protocol: chain, clients: 2048}
        rbft: {protocol: rbft, clients: 768, window.measure: 8s}
        xpaxos: {protocol: xpaxos, clients: 2048}
        pbft: {protocol: pbft, clients: 1536}
  - name: heavy-7
    set: {n: 7, window: {warmup: 4s, measure: 6s, cooldown: 0s}, checks.linearizability: false}
    matrix:
      workload.app: [registrations, auctions, savs, channels]
      variant:
        quorum-gateway: {protocol: quorum, gateways: {count: 1, batch: 1024, delay: 0s}, clients: 1024}
        quorum: {protocol: quorum, clients: 512}
        chain: {protocol: chain, clients: 2048}
        rbft: {protocol: rbft, clients: 512, window.warmup: 8s, window.measure: 16s}
        xpaxos: {protocol: xpaxos, clients: 1024}
        pbft: {protocol: pbft, clients: 1024}
  - name: heavy-16
    set: {n: 16, window: {warmup: 6s, measure: 10s, cooldown: 0s}, checks.linearizability: false}
    matrix:
      workload.app: [registrations, auctions, savs, channels]
      variant:
        quorum-gateway: {protocol: quorum, gateways: {count: 1, batch: 1024, delay: 0s}, clients: 1024}
        quorum: {protocol: quorum, clients: 384, window.warmup: 10s, window.measure: 25s}
        chain: {protocol: chain, clients: 1024}
        rbft: {protocol: rbft, clients: 256, window.warmup: 20s, window.measure: 50s}
        xpaxos: {protocol: xpaxos, clients: 768}
        pbft: {protocol: pbft, clients: 768, window.measure: 15s}
figures:
  - {kind: tput-latency, name: latency-goodput, by: variant, panel_by: workload.app, where: {n: 4}, width: 7in, height: 4.4in}
  - {kind: peak-n, name: peak-replicas, by: variant, panel_by: workload.app, width: 7in, height: 4.4in}
  - {kind: latency-n, name: latency-replicas, by: variant, panel_by: workload.app, where: {run: light}, width: 7in, height: 4.4in}
thresholds:
  - {metric: backup_share, max: 0.05, where: {variant: quorum-gateway}}
  - {metric: rejected_share, max: 0.05}
profiles:
  full: # on private links, which can carry its largest clusters
    base.topology: t1-site
    base.window: {warmup: 15s, measure: 5s, cooldown: 0s}
    matrix.topology: [t1-site, t2-metro, t3-edge-cloud]
    matrix.n: [4, 7, 16]
    matrix.clients: [64, 256, 1024, 4096]
    matrix.seed: {count: 5}
    # One setting for each variant and topology, applied to all workloads, loads and sizes.
    tune:
      objective: goodput
      by: [variant, topology]
      where: {run: "", workload.app: registrations, n: 4}
      set: {clients: 1024, client_hosts: 64, window: {warmup: 3s, measure: 5s, cooldown: 0s}, checks.linearizability: false}
    thresholds:
      - {metric: backup_share, max: 0.05, where: {variant: quorum-gateway}}
      - {metric: rejected_share, max: 0.05, where: {run: open}}
    exclude:
      - {topology: t2-metro, n: 7}
      - {topology: t2-metro, n: 16}
      - {topology: t3-edge-cloud, n: 7}
      - {topology: t3-edge-cloud, n: 16}
      # Far past the knee.
      - {variant: quorum, clients: 4096}
      - {variant: rbft, clients: 4096}
      - {variant: xpaxos, clients: 4096}
      - {variant: pbft, n: 16, clients: 4096}
      - {variant: quorum, n: 16, clients: 1024}
      - {variant: rbft, n: 16, clients: 1024}
      - {variant: quorum, workload.rate: 1600/s}
    runs:
      - name: light
        set: {clients: 8, client_hosts: 4}
        matrix:
          workload.app: [registrations, auctions, savs, channels]
          variant:
            quorum-gateway: {protocol: quorum, gateways: {count: 1, batch: 1024, delay: 0s}}
            quorum: {protocol: quorum}
            chain: {protocol: chain}
            rbft: {protocol: rbft}
            xpaxos: {protocol: xpaxos}
            pbft: {protocol: pbft}
          n: [4, 7, 16, 31, 64]
          seed: {count: 5}
      - name: large
        matrix:
          workload.app: [registrations, auctions, savs, channels]
          variant:
            quorum-gateway: {protocol: quorum, gateways: {count: 1, batch: 1024, delay: 0s}, clients: 1024}
            quorum: {protocol: quorum, clients: 32, client_hosts: 32}
            chain: {protocol: chain, clients: 4096}
            rbft: {protocol: rbft, clients: 128}
            xpaxos: {protocol: xpaxos, clients: 512}
            pbft: {protocol: pbft, clients: 64}
          n: [31, 64]
          seed: {count: 5}
      - name: open
        set: {client_hosts: 8, workload: {kind: open, arrivals: poisson}}
        matrix:
          workload.app: [registrations, auctions, savs, channels]
          variant:
            quorum-gateway: {protocol: quorum, gateways: {count: 1, batch: 1024, delay: 0s}}
            quorum: {protocol: quorum}
            chain: {protocol: chain}
            rbft: {protocol: rbft}
            xpaxos: {protocol: xpaxos}
            pbft: {protocol: pbft}
          workload.rate: [100/s, 400/s, 1600/s]
          seed: {count: 5}
    figures:
      - {kind: tput-latency, name: latency-goodput, by: variant, panel_by: workload.app, where: {n: 4, topology: t1-site, workload.kind: closed}, width: 7in, height: 4.4in}
      - {kind: peak-n, name: peak-replicas, by: variant, panel_by: workload.app, where: {topology: t1-site, workload.kind: closed}, width: 7in, height: 4.4in}
      - {kind: latency-n, name: latency-replicas, by: variant, panel_by: workload.app, where: {run: light}, width: 7in, height: 4.4in}
      - {kind: tput-latency, name: open-loop, by: variant, panel_by: workload.app, where: {run: open}, width: 7in, height: 4.4in}
      - {kind: tput-latency, name: metro, by: variant, panel_by: workload.app, where: {topology: t2-metro}, width: 7in, height: 4.4in}
      - {kind: tput-latency, name: edge-cloud, by: variant, panel_by: workload.app, where: {topology: t3-edge-cloud}, width: 7in, height: 4.4in}
modes:
  # All processes share this machine, so the loads are light. They cannot emulate a channel, so the links are private.
  local:
    base.client_hosts: 16
    matrix.topology: [t1-site]
    matrix.n: [4]
    matrix.clients: [16, 128]
    runs: []
    exclude: []
    figures:
      - {kind: tput-latency, name: latency-goodput, by: variant, panel_by: workload.app, width: 7in, height: 4.4in}
