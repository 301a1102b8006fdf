suite: faults
doc: every kind of fault and every generic adversary against one cluster of four; each run must stay safe and make progress
question: "Does PBFT remain safe and live under every kind of fault and every generic attack?"
mode: sim
quick_cpu: 9s
base:
  protocol: pbft
  f: 1
  clients: 2048
  client_hosts: 4
  workload: {app: kv, kind: open, arrivals: poisson, rate: 300/s, timeout: 8s}
  topology: lan
  window: {warmup: 500ms, measure: 6s, cooldown: 100ms}
matrix:
  variant:
    calm: {}
    leader-crash: {faults: [{kind: crash, at: 2s, for: 2s, nodes: [0]}]}
    backup-crash: {faults: [{kind: crash, at: 2s, for: 2s, nodes: [3]}]}
    torn-log: {faults: [{kind: crash, at: 2s, for: 1s, nodes: [2], disk: torn}]}
    wiped-restart: {faults: [{kind: crash, at: 2s, for: 1s, nodes: [2], disk: wipe}]}
    amnesia: {faults: [{kind: crash, at: 2s, for: 1s, nodes: [2], disk: forget}]}
    client-crash: {clients: 256, client_hosts: 64, faults: [{kind: crash, at: 2s, for: 1s, nodes: [c0, c1, c2, c3]}]}
    leader-pause: {faults: [{kind: pause, at: 2s, for: 2s, nodes: [0]}]}
    partition: {faults: [{kind: partition, at: 2s, for: 2s, groups: [[0, 1], [2, 3]]}]}
    isolated-leader: {faults: [{kind: isolate, at: 2s, for: 2s, nodes: [primary]}]}
    slow-replica: {faults: [{kind: slow-link, at: 2s, for: 3s, from: [1], delay: 200ms}]}
    narrow-leader: {faults: [{kind: capacity, at: 2s, for: 3s, from: [0], rate: 2Mbit/s}]}
    clogged-leader: {faults: [{kind: clog, at: 2s, for: 500ms, from: [0]}]}
    slow-leader: {faults: [{kind: slow-cpu, at: 2s, for: 3s, nodes: [0], slowdown: 20}]}
    slow-disk: {faults: [{kind: slow-disk, at: 2s, for: 3s, nodes: [0], fsync: 20ms}]}
    rotten-disk: {faults: [{kind: disk-corrupt, at: 2s, nodes: [2], corrupt: 100%}, {kind: crash, at: 3s, for: 500ms, nodes: [2]}]}
    stray-writes: {faults: [{kind: disk-misdirect, at: 2s, for: 1s, nodes: [2], misdirect: 10%}, {kind: crash, at: 3s, for: 500ms, nodes: [2]}]}
    broken-disk: {faults: [{kind: disk-error, at: 2s, for: 2s, nodes: [0]}]}
    full-disk: {faults: [{kind: disk-full, at: 2s, for: 2s, nodes: [1], room: 4kB}]}
    loss: {transport: datagram, loss: 5%}
    loss-burst: {transport: datagram, faults: [{kind: loss, at: 2s, for: 2s, loss: 20%}]}
    duplicates: {transport: datagram, duplicate: 5%, reorder: 5%}
    duplicate-burst: {transport: datagram, faults: [{kind: duplicate, at: 2s, for: 2s, duplicate: 50%}]}
    reorder-burst: {transport: datagram, faults: [{kind: reorder, at: 2s, for: 2s, reorder: 50%}]}
    corruption: {faults: [{kind: corrupt, at: 2s, for: 3s, corrupt: 5%}]}
    clock-step: {faults: [{kind: clock, at: 2s, for: 3s, nodes: [1], offset: 5s}]}
    clock-swing: {faults: [{kind: clock, at: 2s, for: 3s, nodes: [1], shape: noisy, amplitude: 500ms, period: 1s}]}
    load-burst: {workload.arrivals: "mmpp:ratio=10,quiet=900ms,burst=100ms"}
    silent: {adversaries: [{nodes: [0], attack: silent}]}
    silent-to: {adversaries: [{nodes: [0], attack: silent-to}]}
    selective: {adversaries: [{nodes: [0], attack: selective}]}
    delay: {adversaries: [{nodes: [0], attack: delay}]}
    bad-macs: {adversaries: [{nodes: [3], attack: bad-macs}]}
    equivocate: {adversaries: [{nodes: [0], attack: equivocate}]}
    double-vote: {adversaries: [{nodes: [1], attack: double-vote}]}
    mutate: {adversaries: [{nodes: [1], attack: mutate}]}
    wrong-replies: {adversaries: [{nodes: [3], attack: wrong-replies}]}
    byzzfuzz: {adversaries: [{nodes: [0], attack: byzzfuzz}]}
    stale: {adversaries: [{nodes: [0], attack: stale}]}
    replay: {adversaries: [{nodes: [2], attack: replay}]}
    flood: {adversaries: [{nodes: [3], attack: flood}]}
    twins: {adversaries: [{nodes: [0], attack: twins}]}
    questions: {adversaries: [{nodes: [3], attack: questions}]}
    alter: {adversaries: [{nodes: [0], attack: alter}]}
  seed: {count: 7}
profiles:
  quick: {matrix.seed: {count: 1}}
  laptop: {matrix.seed: {count: 2}}
figures:
  - {kind: bars, name: throughput, by: variant, y: throughput, width: 7in, title: "Throughput under faults at a fixed load, relative to the fault-free run"}
  - {kind: bars, name: tail-latency, by: variant, y: latency_p99, width: 7in, title: "99th percentile latency under faults, relative to the fault-free run"}
  - {kind: fault-timeline, name: leader-crash, where: {variant: leader-crash}, title: "Leader crash and recovery"}
  - {kind: fault-timeline, name: partition, where: {variant: partition}, title: "Network partition and recovery"}
