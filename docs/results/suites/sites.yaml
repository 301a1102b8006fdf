suite: sites
doc: 100, 1,000 and 10,000 devices on Wi-Fi that each send a transaction every 10 s, for ../sites.md
base:
  n: 4
  topology: site-2.4ghz
  clients: 100
  client_hosts: 100
  options: {block: 1024}
  workload: {app: savs, kind: open, arrivals: poisson, rate: 10/s, options: {start: steady}, timeout: 10s}
  window: {warmup: 20s, measure: 60s, cooldown: 0s}
  checks: {linearizability: false, liveness: false, liveness_bound: 10s} # overload is a result here
matrix:
  variant: {quorum: {protocol: quorum}, chain: {protocol: chain}, rbft: {protocol: rbft}, xpaxos: {protocol: xpaxos},
    quorum-gateway: {protocol: quorum, gateways: {count: 1, batch: 1024, delay: 0s}},
    chain-gateway: {protocol: chain, gateways: {count: 1, batch: 1024, delay: 0s}}}
  options.edge: [false, true]
  faults: [[], [{kind: crash, nodes: [0], at: 1s}]]
runs:
  - name: thousand
    set: {clients: 1000, client_hosts: 1000, workload.rate: 100/s, window.measure: 10s}
    matrix:
      variant: {quorum: {protocol: quorum}, chain: {protocol: chain}, rbft: {protocol: rbft}, xpaxos: {protocol: xpaxos},
        quorum-gateway: {protocol: quorum, gateways: {count: 1, batch: 1024, delay: 0s}},
        chain-gateway: {protocol: chain, gateways: {count: 1, batch: 1024, delay: 0s}}}
      options.edge: [false, true]
      faults: [[], [{kind: crash, nodes: [0], at: 1s}]]
      topology: [site-2.4ghz, site-5ghz, site-wired]
  - name: campus
    set: {clients: 10000, client_hosts: 2000, workload.rate: 1000/s, window.warmup: 5s, window.measure: 5s}
    matrix:
      variant: {quorum: {protocol: quorum}, chain: {protocol: chain}, rbft: {protocol: rbft}, xpaxos: {protocol: xpaxos},
        quorum-gateway: {protocol: quorum, gateways: {count: 1, batch: 1024, delay: 0s}},
        chain-gateway: {protocol: chain, gateways: {count: 1, batch: 1024, delay: 0s}}}
      options.edge: [false, true]
      topology: [./topologies/campus-2.4ghz.yaml, ./topologies/campus-5ghz.yaml, ./topologies/campus-wired.yaml]
  - name: campus-down
    set: {clients: 10000, client_hosts: 2000, workload.rate: 1000/s, window.measure: 5s, options.edge: true,
      faults: [{kind: crash, nodes: [0], at: 1s}]}
    matrix:
      variant: {quorum: {protocol: quorum}, chain: {protocol: chain}, rbft: {protocol: rbft}, xpaxos: {protocol: xpaxos},
        quorum-gateway: {protocol: quorum, gateways: {count: 1, batch: 1024, delay: 0s}}}
      topology: [./topologies/campus-2.4ghz.yaml, ./topologies/campus-5ghz.yaml, ./topologies/campus-wired.yaml]
exclude: # for their CPU time
  - {run: campus, options.edge: false, variant: [quorum, rbft, quorum-gateway, chain-gateway]}
  - {run: campus-down, variant: [quorum, rbft], topology: ./topologies/campus-2.4ghz.yaml}
