suite: rivals
doc: "all BFT protocols compared: on a LAN, across five continents, with a crashed replica, and the robust protocols under their worst attack"
question: "How do HotStuff, Tendermint, Bullshark and the robust protocols compare with PBFT, Aliph and RBFT?"
mode: sim
quick_cpu: 35s
base:
  f: 1
  client_hosts: 4
  workload: {app: micro, kind: closed, request_bytes: 8B, reply_bytes: 8B, timeout: 60s}
  topology: lan
  window: {warmup: 100ms, measure: 150ms, cooldown: 10ms}
  checks: {linearizability: false}
matrix:
  protocol: [pbft, rbft, aliph, hotstuff, jolteon, kauri, tendermint, simplex, minimmit, bullshark, aardvark, spinning, prime, r-aliph]
  clients: [4, 32, 256, 1024]
runs:
  - name: wide
    set: {topology: ec2, clients: 16, window: {warmup: 5s, measure: 10s, cooldown: 2s}}
    matrix: {protocol: [pbft, rbft, aliph, hotstuff, jolteon, kauri, tendermint, simplex, minimmit, bullshark, aardvark, spinning, prime, r-aliph]}
  # Leaders that take turns meet the dead one again and again. All time-outs are the default of 1 s.
  - name: dead
    set: {clients: 16, workload.think: 50ms, faults: [{kind: crash, at: 0s, nodes: [1]}], window: {warmup: 8s, measure: 12s, cooldown: 5s}}
    matrix: {protocol: [pbft, rbft, aliph, hotstuff, jolteon, kauri, tendermint, simplex, minimmit, bullshark, aardvark, spinning, prime, r-aliph]}
  # RBFT's Table I: each protocol under its own worst attack. That of RBFT is in the suite rbft.
  - name: spinning
    set: {protocol: spinning, clients: 20, options: {round_timeout: 40ms}, window: {warmup: 200ms, measure: 2s, cooldown: 100ms}}
    matrix:
      variant:
        none: {}
        spinning: {adversaries: [{nodes: [0], attack: slow-primary}]}
  - name: prime
    set: {protocol: prime, topology: lan-1ms, clients: 20, window: {warmup: 1s, measure: 2s, cooldown: 100ms}}
    matrix:
      variant:
        none: {}
        leader alone: {adversaries: [{nodes: [0], attack: slow-primary}]}
        # The requests of the four accomplices do not count.
        prime: {clients: 24, adversaries: [{nodes: [0], attack: slow-primary}, {nodes: [c20, c21, c22, c23], attack: heavy-requests, options: {bytes: 256KiB}}]}
  # The attacker leads the second view, when there is a bar. Under the rising load that was learned from one client.
  - name: aardvark
    set: {protocol: aardvark, topology: lan-1ms, clients: 20, window: {warmup: 0s, measure: 30s, cooldown: 100ms}}
    matrix:
      variant:
        none: {}
        aardvark: {adversaries: [{nodes: [1], attack: slow-primary}]}
  - name: aardvark-rising
    set: {protocol: aardvark, topology: lan-1ms, clients: 20, workload.phases: [{at: 0s, clients: 1}, {at: 20s, clients: 20}], window: {warmup: 20s, measure: 30s, cooldown: 100ms}}
    matrix:
      variant:
        none: {}
        aardvark: {adversaries: [{nodes: [1], attack: slow-primary}]}
profiles:
  quick: {matrix.clients: [4, 256]}
figures:
  - {kind: tput-latency, by: protocol, where: {run: ""}, x_scale: log, title: "Throughput and latency of four replicas (Minimmit: six) on a LAN"}
  - {kind: bars, name: wide, by: protocol, where: {run: wide}, y: latency_p50, title: "Median latency between continents"}
  - {kind: bars, name: dead, by: protocol, where: {run: dead}, y: throughput, title: "Throughput of 16 clients while one replica of four (Minimmit: six) is down"}
  - {kind: bars, name: spinning, by: variant, where: {run: spinning}, y: throughput, title: "Spinning without and with a slow primary"}
  - {kind: bars, name: prime, by: variant, where: {run: prime}, y: throughput, title: "Prime without and with a slow leader, and with colluding clients"}
  - {kind: bars, name: aardvark, by: variant, where: {run: aardvark}, y: throughput, title: "Aardvark without and with a slow primary, under a steady load"}
  - {kind: bars, name: aardvark-rising, by: variant, where: {run: aardvark-rising}, y: throughput, title: "Aardvark without and with a slow primary, after a load increase"}
published:
  - id: table1
    text: "throughput kept under the worst attack, steady load"
    source: RBFT (ICDCS 2013), Table I
    metric: throughput
    where: {run: prime}
    to: {run: prime, variant: none}
    by: variant
    reason: heavy requests lengthen the round trips less here, because they keep a replica busy for a small part of the time only
    values: {prime: {value: 0.22, known: 0.35}}
  - id: table1
    text: "throughput kept under the worst attack, steady load"
    source: RBFT (ICDCS 2013), Table I
    metric: throughput
    where: {run: aardvark}
    to: {run: aardvark, variant: none}
    by: variant
    bound: min
    values: {aardvark: 0.76}
  - id: table1
    text: "throughput kept under the worst attack, rising load"
    source: RBFT (ICDCS 2013), Table I
    metric: throughput
    where: {run: aardvark-rising}
    to: {run: aardvark-rising, variant: none}
    by: variant
    reason: it is the share of the quiet load in the full one, here about a fifteenth
    values: {aardvark: {value: 0.13, known: 0.066}}
  - id: table1
    text: "throughput kept under the worst attack, steady load"
    source: RBFT (ICDCS 2013), Table I
    metric: throughput
    where: {run: spinning}
    to: {run: spinning, variant: none}
    by: variant
    reason: it is the time of four batches over S_timeout; signed votes make a batch slower here than in the paper
    values: {spinning: {value: 0.01, known: 0.089}}
claims:
  - id: spinning
    text: "a slow primary that stays below S_timeout costs Spinning at least 75 % of its throughput"
    check: {ratio: throughput, of: {run: spinning, variant: spinning}, to: {run: spinning, variant: none}, max: 0.25}
  - id: aardvark-steady
    text: "with a slow primary and a steady load, Aardvark keeps at least 76 % of its throughput, as published"
    check: {ratio: throughput, of: {run: aardvark, variant: aardvark}, to: {run: aardvark, variant: none}, min: 0.76}
  - id: aardvark-rising
    text: "with a slow primary and a rising load, Aardvark keeps at most 20 % of its throughput (published: 13 %)"
    check: {ratio: throughput, of: {run: aardvark-rising, variant: aardvark}, to: {run: aardvark-rising, variant: none}, max: 0.2}
