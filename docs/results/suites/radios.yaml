suite: radios
doc: a far replica and frame errors on the site of the marketplace benchmark, for ../benchmark.md
base:
  topology: site-2.4ghz
  devices: 256
  radios: 64
  portals: 1
  workload: {app: savs, kind: closed, options: {start: steady, stories: true}, timeout: 1h}
  checks: {liveness_bound: 1h}
  window: {measure: 10s, precision: 5%}
matrix:
  protocol: [quorum, chain, rbft, xpaxos]
  variant:
    errors: {wifi.errors: 10%}
    far-0: {wifi.far: {replicas: 0, rate: 7.2Mbit/s}}
    far-1: {wifi.far: {replicas: 1, rate: 7.2Mbit/s}}
    far-2: {wifi.far: {replicas: 2, rate: 7.2Mbit/s}}
    ideal: {}
  seed: {count: 3}
