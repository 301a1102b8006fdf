suite: rivals
doc: "all Byzantine protocols side by side: in one room, over five continents, with a dead replica, and what the worst attack leaves of the robust ones"
question: "How do HotStuff, Tendermint, Bullshark and the robust protocols compare with PBFT, Aliph and RBFT?"
mode: sim
quick_cpu: 60s
base:
  f: 1
  client_hosts: 4
  workload: {app: micro, kind: closed, request_bytes: 8B, reply_bytes: 8B, timeout: 60s}
  topology: lan
  window: {warmup: 100ms, measure: 150ms, cooldown: 10ms}
  checks: {linearizability: false}
matrix:
  protocol: [pbft, rbft, aliph, hotstuff, jolteon, kauri, tendermint, bullshark, aardvark, spinning, prime, r-aliph]
  clients: [4, 32, 256, 1024]
runs:
  - name: wide
    set: {topology: ec2, clients: 16, window: {warmup: 5s, measure: 10s, cooldown: 2s}}
    matrix: {protocol: [pbft, rbft, aliph, hotstuff, jolteon, kauri, tendermint, bullshark, aardvark, spinning, prime, r-aliph]}
  # Leaders that take turns meet the dead one again and again. All time-outs are the default of 1 s.
  - name: dead
    set: {clients: 16, workload.think: 50ms, faults: [{kind: crash, at: 0s, nodes: [1]}], window: {warmup: 8s, measure: 12s, cooldown: 5s}}
    matrix: {protocol: [pbft, rbft, aliph, hotstuff, jolteon, kauri, tendermint, bullshark, aardvark, spinning, prime, r-aliph]}
  # RBFT's Table I. Each protocol has its own worst attack; worst-attack-2 is in the suite rbft.
  - name: spinning
    set: {protocol: spinning, clients: 64, options: {round_timeout: 40ms}, window: {warmup: 200ms, measure: 1s, cooldown: 100ms}}
    matrix:
      variant:
        none: {}
        slow-primary: {adversaries: [{nodes: [0], attack: slow-primary}]}
  - name: prime
    set: {protocol: prime, clients: 64, window: {warmup: 1s, measure: 1s, cooldown: 100ms}}
    matrix:
      variant:
        none: {}
        slow-primary: {adversaries: [{nodes: [0], attack: slow-primary}]}
figures:
  - {kind: tput-latency, by: protocol, where: {run: ""}, title: "Throughput and latency of four replicas in one room"}
  - {kind: bars, name: wide, by: protocol, where: {run: wide}, y: latency_p50, title: "Median latency between continents"}
  - {kind: bars, name: dead, by: protocol, where: {run: dead}, y: latency_mean, title: "Mean latency while one replica of four is down"}
