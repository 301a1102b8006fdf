suite: airtime
doc: the option edge for direct devices, at a fixed load, for ../airtime.md
base:
  n: 4
  topology: site-2.4ghz
  devices: 1024
  radios: 64
  options: {block: 1024}
  workload: {app: savs, kind: closed, options: {start: steady}, timeout: 1h}
  checks: {linearizability: false, liveness_bound: 1h}
  window: {warmup: 6s, measure: 12s, cooldown: 0s}
matrix:
  protocol: [quorum, chain, rbft, xpaxos]
  options.edge: [false, true]
