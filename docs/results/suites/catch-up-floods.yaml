suite: catch-up-floods
doc: one replica keeps sending catch-up requests on LTE-M, for ../baselines.md
base:
  topology: lte-m
  clients: 32
  workload: {request_bytes: 1kB, reply_bytes: 8B, timeout: 120s}
  window: {warmup: 20s, measure: 60s, cooldown: 0s}
  checks: {linearizability: false}
matrix:
  protocol: [hotstuff, bullshark, spinning, prime, tendermint]
  variant:
    none: {}
    50 ms: {adversaries: [{nodes: [3], attack: questions, options: {after: 20s, every: 50ms}}]}
    250 ms: {adversaries: [{nodes: [3], attack: questions, options: {after: 20s, every: 250ms}}]}
    1 s: {adversaries: [{nodes: [3], attack: questions, options: {after: 20s, every: 1s}}]}
