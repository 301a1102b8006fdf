suite: marketplace
doc: "goodput, latency, node scalability and faults of Quorum, Chain, RBFT and XPaxos, with PBFT as the reference, for devices that use the marketplace through a portal, on Raspberry Pi 4 that share a 2.4 GHz Wi-Fi channel"
question: "How do Quorum, Chain, RBFT and XPaxos perform under marketplace workloads on Raspberry Pis?"
mode: sim
quick_cpu: 420s
base: # f is 1 unless a run sets n
  protocol: pbft
  topology: site-2.4ghz
  radios: 64 # concentrators
  portals: 1
  workload: {app: savs, kind: closed, options: {start: steady, stories: true}, timeout: 1h} # no latency is cut off
  checks: {liveness_bound: 1h}
  window: {measure: 10s, precision: 5%} # at least 10 s, and until the run is steady
matrix:
  workload.app: [registrations, auctions, savs, channels]
  variant: {quorum: {protocol: quorum}, chain: {protocol: chain}, rbft: {protocol: rbft}, xpaxos: {protocol: xpaxos}, pbft: {}}
  devices: [1, 8, 64, 256, 1024, 4096] # a portal queues at most 4,096 transactions
runs:
  - name: replicas
    matrix:
      variant: {quorum: {protocol: quorum}, chain: {protocol: chain}, rbft: {protocol: rbft}, xpaxos: {protocol: xpaxos}, pbft: {}}
      n: [4, 7, 10, 16, 31]
      devices: [256, 4096]
  - name: light
    set: {window.metric: latency_p50}
    matrix:
      variant:
        quorum: {protocol: quorum}
        chain: {protocol: chain}
        rbft: {protocol: rbft, window: {measure: 3m, precision: 10%, metric: latency_p50}} # 5 % takes minutes at n = 31
        xpaxos: {protocol: xpaxos}
        pbft: {}
      n: [4, 7, 10, 16, 31]
      devices: [1]
  - name: own-radios
    set: {radios: 2000} # about the most that an access point can address
    matrix:
      variant: {quorum: {protocol: quorum}, chain: {protocol: chain}, rbft: {protocol: rbft}, xpaxos: {protocol: xpaxos}}
      devices: [1, 8, 64, 128, 1024, 2000]
  - name: networks
    matrix:
      topology: [site-2.4ghz, site-5ghz, site-wired]
      variant: {quorum: {protocol: quorum}, chain: {protocol: chain}, rbft: {protocol: rbft}, xpaxos: {protocol: xpaxos}}
      devices: [1, 64, 256, 1024, 4096]
  - name: faults # the portal has its own board, so that only a replica fails
    set: {devices: 1000, interval: 10s, gateways.place: own, workload.kind: open, workload.timeout: 10s,
      window: {warmup: 5s, measure: 25s}}
    matrix:
      protocol: [quorum, chain, rbft, xpaxos, pbft]
      variant:
        healthy: {explain: latency}
        crash: {faults: [{kind: crash, nodes: [0], at: 10s}]}
        slow-leader: {adversaries: [{nodes: [0], attack: delay, options: {after: 10s}}]}
  - name: edge
    set: {options.edge: true}
    matrix:
      variant: {quorum: {protocol: quorum}, chain: {protocol: chain}, rbft: {protocol: rbft}, xpaxos: {protocol: xpaxos}}
      devices: [1, 64, 1024, 4096]
  - name: gateway # a device gateway, which cannot be deployed
    set: {portals: 0, n: 4, options.block: 1024, gateways: {count: 1, batch: 1024, delay: 0s}}
    matrix:
      variant: {quorum-gateway: {protocol: quorum}, chain-gateway: {protocol: chain}, rbft-gateway: {protocol: rbft},
        xpaxos-gateway: {protocol: xpaxos}}
      devices: [1, 64]
  - name: tuned # the gain from tuned options, for direct devices on private links and a new ledger
    set: {portals: 0, n: 4, options.block: 1024, topology: t1-site, workload.app: registrations, devices: 256,
      window: {warmup: 2s, measure: 3s}, workload.options.stories: false}
    matrix: {protocol: [quorum, chain, rbft, xpaxos, pbft]}
  - name: large # a request takes half a minute, and a precision of 5 % over three minutes of CPU time
    set: {window: {warmup: 2m, measure: 15m, precision: 10%}}
    matrix: {variant: {rbft: {protocol: rbft}}, n: [31], devices: [256, 512]}
exclude: # for their CPU time
  - {run: tuned}
  - {run: [replicas, light], variant: pbft}
  - {run: replicas, variant: rbft, n: 31}
  - {variant: pbft, workload.app: [registrations, auctions, channels]}
figures:
  - {kind: grid, name: overview, of: [concentrators, own-radios, peak-replicas, latency-replicas], width: 7in, height: 4.6in,
    names: {concentrators: Devices on 64 concentrators, own-radios: Devices with their own radios,
      peak-replicas: Peak goodput, latency-replicas: Latency of one device}}
  - {kind: tput-latency, name: concentrators, by: variant, where: {run: "", workload.app: savs, variant: [quorum, chain, rbft, xpaxos]}}
  - {kind: tput-latency, name: own-radios, by: variant, where: {run: own-radios}}
  - {kind: peak-n, name: peak-replicas, by: variant, where: {run: [replicas, large, largest]}}
  - {kind: metric-axis, name: goodput-replicas, x: n, y: goodput, x_scale: log2, y_scale: log, by: variant,
    where: {run: [replicas, large, largest], devices: 256}}
  - {kind: latency-n, name: latency-replicas, by: variant, where: {run: light}}
  - {kind: tput-latency, name: latency-goodput, by: variant, panel_by: workload.app, where: {run: ""}, width: 7in, height: 4.4in}
  - {kind: tput-latency, name: networks, by: variant, panel_by: topology, where: {run: networks}, width: 7in}
  - {kind: tput-latency, name: gateway, by: protocol, where: {run: gateway}}
  - {kind: latency-breakdown, by: protocol, where: {run: faults, variant: healthy}}
  - {kind: fault-timeline, name: crash, by: protocol, where: {run: faults, variant: crash}, panels: [throughput, latency], width: 7in}
  - {kind: fault-timeline, name: slow-leader, by: protocol, where: {run: faults, variant: slow-leader}, panels: [throughput, latency], width: 7in}
  - {kind: tput-latency, name: edge, by: variant, where: {run: ["", edge], workload.app: savs}, width: 7in}
thresholds:
  - {metric: backup_share, max: 0.05, where: {variant: quorum-gateway}}
  - {metric: rejected_share, max: 0.05}
claims:
  - id: chain-serves
    text: without faults and with derived timeouts, Chain is not served by its Backup
    check: {value: backup_share, where: {protocol: chain, fault_class: none}, for_each: [protocol], max: 0}
profiles:
  quick: {} # the default runs; edgebft reproduce needs this profile for the claim
  full:
    cell_limit: 3m
    matrix.seed: {count: 3}
    runs[0].matrix.seed: {count: 3}
    runs[1].matrix.n: [4, 7, 10, 16, 31, 64, 100]
    runs[1].matrix.seed: {count: 3}
    runs[2].matrix.seed: {count: 3}
    runs[4].matrix.seed: {count: 3}
    runs[9]:
      name: largest
      set: {window.precision: 10%}
      matrix:
        variant: {quorum: {protocol: quorum}, chain: {protocol: chain}, xpaxos: {protocol: xpaxos}}
        n: [64, 100]
        devices: [256]
    runs[10]:
      name: edge-replicas
      set: {options.edge: true, devices: 256}
      matrix:
        variant: {quorum: {protocol: quorum}, chain: {protocol: chain}, rbft: {protocol: rbft}, xpaxos: {protocol: xpaxos}}
        n: [4, 16]
    runs[11]:
      name: edge-gateway
      set: {options.edge: true, portals: 0, n: 4, options.block: 1024, gateways: {count: 1, batch: 1024, delay: 0s}}
      matrix:
        variant: {quorum-gateway: {protocol: quorum}, chain-gateway: {protocol: chain}, rbft-gateway: {protocol: rbft},
          xpaxos-gateway: {protocol: xpaxos}}
        devices: [1, 64]
    runs[12]:
      name: edge-faults
      set: {options.edge: true, devices: 1000, interval: 10s, gateways.place: own, workload.kind: open,
        workload.timeout: 10s, window: {warmup: 5s, measure: 25s}}
      matrix:
        protocol: [quorum, chain, rbft, xpaxos]
        variant:
          healthy: {explain: latency}
          crash: {faults: [{kind: crash, nodes: [0], at: 10s}]}
          slow-leader: {adversaries: [{nodes: [0], attack: delay, options: {after: 10s}}]}
    figures[13]: {kind: tput-latency, name: edge-workloads, by: variant, panel_by: workload.app, where: {run: ["", edge]},
      width: 7in, height: 4.4in}
    figures[14]: {kind: peak-n, name: edge-replicas, by: variant, where: {run: [replicas, edge-replicas]}, width: 7in}
    figures[15]: {kind: tput-latency, name: edge-gateway, by: protocol, where: {run: [gateway, edge-gateway]}, width: 7in}
    figures[16]: {kind: fault-timeline, name: edge-crash, by: protocol, where: {run: edge-faults, variant: crash},
      panels: [throughput, latency], width: 7in}
    figures[17]: {kind: fault-timeline, name: edge-slow-leader, by: protocol, panels: [throughput, latency], width: 7in,
      where: {run: edge-faults, variant: slow-leader}}
    exclude: # for their CPU time
      - {workload.app: [registrations, auctions, channels], seed: [2, 3]}
      - {workload.app: [registrations, auctions, channels], variant: pbft}
      - {devices: 4096, seed: [2, 3]}
      - {n: [31, 64, 100], seed: [2, 3]}
      - {run: [replicas, light], variant: pbft}
      - {run: replicas, variant: rbft, n: 31}
    tune:
      set: {checks.linearizability: false}
      settings: # these runs are not tuned
        - {where: {run: ["", replicas, large, largest, light, own-radios, networks, gateway, faults, edge,
            edge-replicas, edge-gateway, edge-faults]}}
modes:
  # All processes share this machine, so the loads are light. They cannot emulate a channel, so the links are private.
  local:
    base: {protocol: pbft, n: 4, client_hosts: 16, options: {block: 1024}, workload: {app: savs, kind: closed, options: {stories: true}},
      window: {measure: 3s, cooldown: 0s}}
    matrix.topology: [t1-site]
    matrix.devices: [16, 128]
    runs: []
    exclude: []
    thresholds: [{metric: rejected_share, max: 0.05}]
    claims: []
    figures: [{kind: tput-latency, name: latency-goodput, by: variant, panel_by: workload.app, width: 7in, height: 4.4in}]
  # Four replicas have fixed loads and windows, so that the duration is known in advance. Closed loops suit any hardware.
  cluster:
    question: "How do Quorum, Chain, RBFT and XPaxos perform under marketplace workloads on these machines?"
    doc: "goodput, latency, node scalability and a crash of Quorum, Chain, RBFT and XPaxos, measured and simulated"
    base:
      protocol: pbft
      n: 4
      options: {block: 1024}
      workload: {app: savs, kind: closed, options: {start: steady, stories: true}, timeout: 1m}
      window: {warmup: 3s, measure: 8s, cooldown: 0s}
    matrix.variant: {quorum: {protocol: quorum}, chain: {protocol: chain}, rbft: {protocol: rbft}, xpaxos: {protocol: xpaxos}}
    matrix.devices: [4, 16, 64, 256]
    runs:
      - name: replicas
        matrix:
          variant: {quorum: {protocol: quorum}, chain: {protocol: chain}, rbft: {protocol: rbft}, xpaxos: {protocol: xpaxos}}
          n: [4]
          clients: [4, 64, 256]
      - name: large # on slow links their requests take seconds, so the windows adapt
        set: {window: {measure: 4s, precision: 10%}, workload.timeout: 1h, checks.liveness_bound: 1h}
        matrix:
          variant: {quorum: {protocol: quorum}, chain: {protocol: chain}, rbft: {protocol: rbft}, xpaxos: {protocol: xpaxos}}
          n: [7, 10, 16]
          clients: [4, 64, 256]
      - name: gateway
        set: {gateways: {count: 1, place: replicas, batch: 1024, delay: 0s}}
        matrix:
          variant: {quorum-gateway: {protocol: quorum}, chain-gateway: {protocol: chain}, rbft-gateway: {protocol: rbft},
            xpaxos-gateway: {protocol: xpaxos}}
          clients: [16, 256]
      - name: faults
        set: {clients: 16, window.measure: 17s}
        matrix:
          protocol: [quorum, chain, rbft, xpaxos]
          variant: {crash: {faults: [{kind: crash, nodes: [0], at: 8s}]}}
    exclude:
      - {workload.app: [registrations, auctions, channels], clients: [16, 64]}
      - {variant: [quorum, rbft], n: 16} # for their CPU time
    thresholds: [{metric: rejected_share, max: 0.05}]
    claims: []
    figures:
      - {kind: tput-latency, name: latency-goodput, by: variant, panel_by: workload.app, where: {run: ""}, width: 7in, height: 4.4in}
      - {kind: peak-n, name: peak-replicas, by: variant, where: {run: [replicas, large]}}
      - {kind: latency-n, name: latency-replicas, by: variant, where: {run: [replicas, large], clients: 4}}
      - {kind: tput-latency, name: gateway, by: protocol, where: {run: gateway}}
      - {kind: fault-timeline, name: crash, by: protocol, where: {variant: crash}, panels: [throughput, latency], width: 7in}
