suite: portal-sites
doc: the sites of ../sites.md behind one portal, with one HTTP request per transaction, for ../portals.md
base:
  n: 4
  topology: site-2.4ghz
  clients: 100
  client_hosts: 100
  gateways: {mode: portal, place: replicas, batch: 1}
  workload: {app: savs, kind: open, arrivals: poisson, rate: 10/s, options: {start: steady}, timeout: 10s}
  window: {warmup: 20s, measure: 60s, cooldown: 0s}
  checks: {linearizability: false, liveness: false, liveness_bound: 10s} # overload is a result here
matrix:
  protocol: [quorum, chain, zlight, rbft, xpaxos]
  faults: [[], [{kind: crash, nodes: [1], at: 1s}]]
runs:
  - name: thousand
    set: {clients: 1000, client_hosts: 1000, workload.rate: 100/s, window.measure: 10s}
    matrix:
      protocol: [quorum, chain, zlight, rbft, xpaxos]
      faults: [[], [{kind: crash, nodes: [1], at: 1s}]]
      topology: [site-2.4ghz, site-5ghz, site-wired]
  - name: campus
    set: {clients: 10000, client_hosts: 2000, workload.rate: 1000/s, window.warmup: 5s, window.measure: 5s}
    matrix:
      protocol: [quorum, chain, zlight, rbft, xpaxos]
      topology: [./topologies/campus-2.4ghz.yaml, ./topologies/campus-5ghz.yaml, ./topologies/campus-wired.yaml]
