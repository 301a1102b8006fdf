suite: airtime
doc: the option edge with 16 replicas and behind a gateway, at fixed saturating loads, for ../airtime.md
base:
  protocol: quorum
  n: 4
  topology: site-2.4ghz
  clients: 2048
  options: {block: 1024, edge: true}
  workload: {app: savs, kind: closed, options: {start: steady}, timeout: 1h}
  checks: {linearizability: false, liveness_bound: 1h}
  window: {measure: 3s, precision: 5%}
matrix:
  variant: {quorum-gateway: {gateways: {count: 1, place: replicas, batch: 1024, delay: 0s}}}
  n: [4, 16]
  workload.app: [registrations, auctions, savs, channels]
  seed: {count: 3}
runs:
  - name: sixteen
    set: {n: 16, clients: 1024}
    matrix: {protocol: [quorum, chain, xpaxos], options.edge: [false, true], seed: {count: 3}}
  - name: rbft-published # more devices only lengthen its queues, and the simulation
    set: {n: 16, protocol: rbft, clients: 256, options.edge: false}
    matrix: {workload.app: [registrations, auctions, savs, channels], seed: {count: 3}}
  - name: rbft-edge
    set: {n: 16, protocol: rbft, clients: 1024}
    matrix: {workload.app: [registrations, auctions, savs, channels], seed: {count: 3}}
  - name: fast
    set: {topology: site-5ghz}
    matrix:
      n: [4, 16]
      variant:
        quorum-gateway: {gateways: {count: 1, batch: 1024, delay: 0s}}
        chain-gateway: {protocol: chain, gateways: {count: 1, batch: 1024, delay: 0s}}
        xpaxos-gateway: {protocol: xpaxos, gateways: {count: 1, batch: 1024, delay: 0s},
          window: {warmup: 3s, measure: 8s}} # with four replicas, its goodput does not settle in longer windows
        chain: {protocol: chain}
      workload.app: [registrations, auctions, savs, channels]
      seed: {count: 3}
exclude: # for their CPU time
  - {run: fast, variant: [xpaxos-gateway, chain], workload.app: [registrations, auctions, channels]}
