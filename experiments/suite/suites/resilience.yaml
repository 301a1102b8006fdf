suite: resilience
doc: "the faults that a complete protocol must tolerate, many seeds each; every request is eventually answered and no invariant is violated"
question: "Is every request eventually answered, for every seed, under the faults that a complete protocol must tolerate?"
mode: sim
quick_cpu: 5s
base:
  protocol: pbft
  f: 1
  clients: 16
  client_hosts: 4
  workload: {app: kv, kind: closed, think: 100ms, timeout: 30s}
  topology: lan
  window: {warmup: 0s, measure: 6s, cooldown: 0s}
matrix:
  variant:
    primary-killed: {faults: [{kind: crash, at: 2s, for: 2s, nodes: [0]}]}
    partition: {faults: [{kind: partition, at: 2s, for: 2s, groups: [[0, 1], [2, 3]]}]}
    equivocating-primary: {adversaries: [{nodes: [0], attack: equivocate}]}
    silent: {adversaries: [{nodes: [0], attack: silent}]}
    bad-macs: {adversaries: [{nodes: [0], attack: bad-macs}]}
    loss: {transport: datagram, loss: 5%}
    empty-disk: {faults: [{kind: crash, at: 2s, for: 1s, nodes: [2], disk: wipe}]}
  seed: {count: 20}
runs:
  - name: n7
    set: {f: 2}
    matrix:
      variant:
        primary-killed: {faults: [{kind: crash, at: 2s, for: 2s, nodes: [0]}]}
        partition: {faults: [{kind: partition, at: 2s, for: 2s, groups: [[0, 1, 2], [3, 4, 5, 6]]}]}
        equivocating-primary: {adversaries: [{nodes: [0, 1], attack: equivocate}]}
        silent: {adversaries: [{nodes: [0, 1], attack: silent}]}
        bad-macs: {adversaries: [{nodes: [0, 1], attack: bad-macs}]}
        loss: {transport: datagram, loss: 5%}
        empty-disk: {faults: [{kind: crash, at: 2s, for: 1s, nodes: [2], disk: wipe}]}
      seed: {count: 4}
profiles:
  quick: {matrix.seed: {count: 5}, "runs[0].matrix.seed": {count: 1}}
  full: {matrix.seed: {count: 1000}, "runs[0].matrix.seed": {count: 100}}
figures:
  - {kind: bars, name: tail-latency, by: variant, where: {run: ""}, y: latency_p99, title: "99th percentile latency under faults"}
