suite: marketplace
doc: "goodput, latency, node scalability and faults of Quorum, Chain, RBFT and XPaxos, with PBFT as the reference, under the four marketplace workloads on Raspberry Pi 4 that share a 2.4 GHz Wi-Fi channel"
question: "How do Quorum, Chain, RBFT and XPaxos perform under marketplace workloads on Raspberry Pis?"
mode: sim
quick_cpu: 550s
base:
  protocol: pbft
  n: 4
  topology: site-2.4ghz
  options: {block: 1024} # every protocol certifies blocks, and all log durably by default
  workload: {app: savs, kind: closed, options: {start: steady, stories: true}, timeout: 1h} # no latency is cut off
  checks: {liveness_bound: 1h}
  window: {measure: 3s, precision: 5%} # at least 3 s, and until the run is steady
matrix:
  workload.app: [registrations, auctions, savs, channels]
  variant: {quorum: {protocol: quorum}, chain: {protocol: chain}, rbft: {protocol: rbft}, xpaxos: {protocol: xpaxos}, pbft: {}}
  clients: [auto]
runs:
  - name: replicas
    matrix:
      variant: {quorum: {protocol: quorum}, chain: {protocol: chain}, rbft: {protocol: rbft}, xpaxos: {protocol: xpaxos}, pbft: {}}
      n: [4, 7, 16]
      clients: [auto]
  - name: light
    matrix:
      workload.app: [registrations, auctions, savs, channels]
      # With 31 replicas, Quorum alternates between two rates for tens of seconds, so its windows must be able to grow longer.
      variant: {quorum: {protocol: quorum, window.measure: 80s}, chain: {protocol: chain}, rbft: {protocol: rbft},
        xpaxos: {protocol: xpaxos}, pbft: {}}
      n: [4, 7, 16, 31]
      clients: [64]
  - name: networks
    matrix:
      topology: [site-2.4ghz, site-5ghz, site-wired]
      variant: {quorum: {protocol: quorum}, chain: {protocol: chain}, rbft: {protocol: rbft}, xpaxos: {protocol: xpaxos}, pbft: {}}
      clients: [8, 32, 128, 256]
  - name: gateway
    set: {gateways: {count: 1, batch: 1024, delay: 0s}}
    matrix:
      workload.app: [registrations, auctions, savs, channels]
      variant: {quorum-gateway: {protocol: quorum}, chain-gateway: {protocol: chain}, rbft-gateway: {protocol: rbft},
        xpaxos-gateway: {protocol: xpaxos}, pbft-gateway: {}}
      clients: [auto]
  - name: faults
    set: {clients: 1024, workload.kind: open, workload.arrivals: poisson, workload.rate: 100/s, workload.timeout: 10s,
      window: {warmup: 5s, measure: 25s}}
    matrix:
      workload.app: [registrations, auctions, savs, channels]
      protocol: [quorum, chain, rbft, xpaxos, pbft]
      variant:
        healthy: {explain: latency}
        crash: {faults: [{kind: crash, nodes: [0], at: 10s}]}
        slow-leader: {adversaries: [{nodes: [0], attack: delay, options: {after: 10s}}]}
  - name: tuned # the gain from tuned options, on private links and a new ledger
    set: {topology: t1-site, workload.app: registrations, clients: 256, client_hosts: 64, window: {warmup: 2s, measure: 3s},
      workload.options.stories: false} # as in docs/results/tuning.md
    matrix: {protocol: [quorum, chain, rbft, xpaxos, pbft]}
  - name: edge
    set: {options.edge: true}
    matrix:
      workload.app: [registrations, auctions, savs, channels]
      variant: {quorum: {protocol: quorum}, chain: {protocol: chain}, rbft: {protocol: rbft}, xpaxos: {protocol: xpaxos}}
      clients: [auto]
exclude: # for their CPU time
  - {run: [light, gateway, faults, tuned, edge], workload.app: [registrations, auctions, channels]}
  - {run: replicas, variant: [quorum, rbft], n: 16}
  - {run: [replicas, light, networks, gateway], variant: [pbft, pbft-gateway]}
  - {variant: pbft, workload.app: [registrations, auctions, channels]}
figures:
  - {kind: tput-latency, name: latency-goodput, by: variant, panel_by: workload.app, where: {run: ""}, width: 7in, height: 4.4in}
  - {kind: peak-n, name: peak-replicas, by: variant, where: {run: replicas}}
  - {kind: latency-n, name: latency-replicas, by: variant, where: {run: light, workload.app: savs}}
  - {kind: tput-latency, name: networks, by: variant, panel_by: topology, where: {run: networks}, width: 7in}
  - {kind: tput-latency, name: gateway, by: protocol, where: {run: gateway, workload.app: savs}}
  - {kind: latency-breakdown, by: protocol, where: {run: faults, variant: healthy, workload.app: savs}}
  - {kind: fault-timeline, name: crash, by: protocol, where: {run: faults, variant: crash, workload.app: savs}, panels: [throughput, latency], width: 7in}
  - {kind: fault-timeline, name: slow-leader, by: protocol, where: {run: faults, variant: slow-leader, workload.app: savs}, panels: [throughput, latency], width: 7in}
  - {kind: tput-latency, name: edge, by: variant, where: {run: ["", edge], workload.app: savs}, width: 7in}
thresholds:
  - {metric: backup_share, max: 0.05, where: {variant: quorum-gateway}}
  - {metric: rejected_share, max: 0.05}
profiles:
  full:
    known_unsteady:
      - where: {run: light, variant: chain, n: 100}
        reason: goodput was still undecided after windows of over 20 minutes, with model version 2
    matrix.seed: {count: 3}
    runs[0].matrix.n: [4, 7, 16, 31]
    runs[0].matrix.seed: {count: 3}
    runs[1].matrix.n: [4, 7, 16, 31, 64, 100]
    runs[1].matrix.seed: {count: 3}
    runs[2].matrix.clients: [auto]
    runs[2].matrix.seed: {count: 3}
    runs[3].matrix.seed: {count: 3}
    runs[4].matrix.seed: {count: 3}
    runs[6].matrix.seed: {count: 3}
    runs[7]:
      name: edge-replicas
      set: {options.edge: true}
      matrix:
        variant: {quorum: {protocol: quorum}, chain: {protocol: chain}, rbft: {protocol: rbft}, xpaxos: {protocol: xpaxos}}
        n: [4, 16]
        clients: [auto]
        seed: {count: 3}
    runs[8]:
      name: edge-gateway
      set: {options.edge: true, gateways: {count: 1, batch: 1024, delay: 0s}}
      matrix:
        variant: {quorum-gateway: {protocol: quorum}, chain-gateway: {protocol: chain}, rbft-gateway: {protocol: rbft},
          xpaxos-gateway: {protocol: xpaxos}}
        clients: [auto]
        seed: {count: 3}
    runs[9]:
      name: edge-faults
      set: {options.edge: true, clients: 1024, workload.kind: open, workload.arrivals: poisson, workload.rate: 100/s,
        workload.timeout: 10s, window: {warmup: 5s, measure: 25s}}
      matrix:
        protocol: [quorum, chain, rbft, xpaxos]
        variant:
          healthy: {explain: latency}
          crash: {faults: [{kind: crash, nodes: [0], at: 10s}]}
          slow-leader: {adversaries: [{nodes: [0], attack: delay, options: {after: 10s}}]}
        seed: {count: 3}
    figures[9]: {kind: tput-latency, name: edge-workloads, by: variant, panel_by: workload.app, where: {run: ["", edge]},
      width: 7in, height: 4.4in}
    figures[10]: {kind: peak-n, name: edge-replicas, by: variant, where: {run: [replicas, edge-replicas]}, width: 7in}
    figures[11]: {kind: tput-latency, name: edge-gateway, by: protocol, width: 7in,
      where: {run: [gateway, edge-gateway], workload.app: savs}}
    figures[12]: {kind: fault-timeline, name: edge-crash, by: protocol, where: {run: edge-faults, variant: crash},
      panels: [throughput, latency], width: 7in}
    figures[13]: {kind: fault-timeline, name: edge-slow-leader, by: protocol, panels: [throughput, latency], width: 7in,
      where: {run: edge-faults, variant: slow-leader}}
    exclude:
      - {run: replicas, variant: rbft, n: [16, 31]}
      - {run: edge, variant: [quorum, chain, xpaxos], workload.app: [auctions, channels]} # both behave like savs
      - {variant: rbft, n: [64, 100]}
      - {variant: pbft, n: [31, 64, 100]}
      - {workload.app: [registrations, auctions, channels], n: [64, 100]}
    tune:
      set: {checks.linearizability: false}
      settings: # these runs are not tuned
        - {where: {run: ["", replicas, large, light, networks, gateway, faults, edge, edge-replicas, edge-gateway, edge-faults]}}
modes:
  # All processes share this machine, so the loads are light. They cannot emulate a channel, so the links are private.
  local:
    base: {protocol: pbft, n: 4, client_hosts: 16, options: {block: 1024}, workload: {app: savs, kind: closed, options: {stories: true}},
      window: {measure: 3s, cooldown: 0s}}
    matrix.topology: [t1-site]
    matrix.clients: [16, 128]
    runs: []
    exclude: []
    thresholds: [{metric: rejected_share, max: 0.05}]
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
    matrix.clients: [4, 16, 64, 256]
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
    figures:
      - {kind: tput-latency, name: latency-goodput, by: variant, panel_by: workload.app, where: {run: ""}, width: 7in, height: 4.4in}
      - {kind: peak-n, name: peak-replicas, by: variant, where: {run: [replicas, large]}}
      - {kind: latency-n, name: latency-replicas, by: variant, where: {run: [replicas, large], clients: 4}}
      - {kind: tput-latency, name: gateway, by: protocol, where: {run: gateway}}
      - {kind: fault-timeline, name: crash, by: protocol, where: {variant: crash}, panels: [throughput, latency], width: 7in}
