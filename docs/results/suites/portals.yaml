suite: portals
doc: devices behind one portal, with and without bundles, for ../airtime.md
base:
  topology: site-2.4ghz
  clients: 1024
  client_hosts: 64
  gateways: {mode: portal, place: replicas}
  workload: {app: savs, kind: closed, options: {start: steady, stories: true}, timeout: 1m}
  checks: {linearizability: false}
  window: {warmup: 3s, measure: 5s}
matrix:
  protocol: [quorum, chain, rbft, xpaxos]
  gateways.mode: [portal-unbundled, portal]
  seed: {count: 3}
runs:
  - name: edge
    set: {options.edge: true}
    matrix: {protocol: [rbft], gateways.mode: [portal-unbundled, portal], seed: {count: 3}}
  - name: singly
    set: {gateways.batch: 1}
    matrix: {protocol: [quorum, chain, rbft, xpaxos]}
