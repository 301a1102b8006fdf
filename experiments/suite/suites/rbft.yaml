suite: rbft
doc: "RBFT: peak throughput compared with a single PBFT with signed requests, PBFT and Aliph, and the cost of the published attacks under static and dynamic load"
question: "What do the published attacks cost RBFT, and what does its redundancy cost without them?"
mode: sim
quick_cpu: 104s
# Requests arrive whatever the primary does: clients that wait for their answers hide how much faster a backup could be.
base:
  f: 1
  clients: 4096 # as many as can wait for a primary that holds back
  client_hosts: 8
  workload: {app: micro, kind: open, rate: 5k/s, request_bytes: 8B, reply_bytes: 8B}
  topology: lan
  # 20,000 requests a period are enough for a limit of 0.97. The ratio of latencies has no bound, so that it is
  # the published comparison of throughput that is measured.
  options: {period: 4s, grace: 4s, propagate_delay: 2ms, batch_delay: 2ms, omega_ratio: 1000000}
  window: {warmup: 500ms, measure: 9s, cooldown: 0s}
  checks: {linearizability: false}
matrix:
  protocol: [rbft]
  variant:
    none: {}
    worst-attack-1: {adversaries: [{nodes: [3], attack: worst-attack-1}]}
    # As slow as nobody can find fault with, and a little slower.
    worst-attack-2: {adversaries: [{nodes: [0], attack: worst-attack-2, options: {propose: 4900}}]}
    beyond the limit: {adversaries: [{nodes: [0], attack: worst-attack-2, options: {propose: 4750}}]}
    greedy: {adversaries: [{nodes: [0], attack: worst-attack-2, options: {propose: 2500}}]}
    control: {options.instances: 1, clients: 32768, adversaries: [{nodes: [0], attack: worst-attack-2, options: {propose: 2500}}]}
  seed: {count: 6}
runs:
  - name: f2
    set: {protocol: rbft, f: 2}
    matrix:
      variant:
        none: {}
        worst-attack-1: {adversaries: [{nodes: [5, 6], attack: worst-attack-1}]}
        worst-attack-2: {adversaries: [{nodes: [0, 6], attack: worst-attack-2, options: {propose: 4950}}]}
        control: {options.instances: 1, clients: 32768, adversaries: [{nodes: [0, 6], attack: worst-attack-2, options: {propose: 2500}}]}
      seed: {count: 6}
  # A quarter of the time ten times as many requests as in the rest.
  - name: dynamic
    set: {protocol: rbft, workload.arrivals: "mmpp:ratio=10,quiet=3s,burst=1s"}
    matrix:
      variant:
        none: {}
        worst-attack-1: {adversaries: [{nodes: [3], attack: worst-attack-1}]}
        worst-attack-2: {adversaries: [{nodes: [0], attack: worst-attack-2, options: {propose: 15000}}]}
        control: {options.instances: 1, clients: 32768, adversaries: [{nodes: [0], attack: worst-attack-2, options: {propose: 2500}}]}
      seed: {count: 6}
  - name: peak
    set:
      workload: {app: micro, kind: closed, request_bytes: 8B, reply_bytes: 8B}
      options: {}
      client_hosts: 8
      cores: 8
      window: {warmup: 100ms, measure: 100ms, cooldown: 10ms}
    matrix:
      variant:
        rbft: {protocol: rbft}
        one instance: {protocol: rbft, options.instances: 1}
        rbft on 2 cores: {protocol: rbft, cores: 2}
        pbft: {protocol: pbft}
        chain of Aliph: {compose: [chain, backup], options: {switching: doubling}}
      clients: [16, 64, 400, 1600]
  # The primary holds back from 6 s on, at first less than can be told from chance.
  - name: monitoring
    set:
      protocol: rbft
      workload.rate: 2k/s
      options: {period: 1s, grace: 2s, propagate_delay: 2ms, batch_delay: 2ms, omega_ratio: 1000000}
      window: {warmup: 0s, measure: 16s, cooldown: 0s}
    matrix:
      variant:
        none: {}
        a fifth less: {adversaries: [{nodes: [0], attack: worst-attack-2, options: {propose: 1600, after: 6s}}]}
        a twentieth less: {adversaries: [{nodes: [0], attack: worst-attack-2, options: {propose: 1900, after: 6s}}]}
  # Two clients; from 3 s on the primary learns of the requests of one late.
  - name: unfair
    set:
      protocol: rbft
      clients: 2
      client_hosts: 1
      workload.rate: 500/s
      options: {lambda: 15ms, omega: 8ms, omega_ratio: 1000000, period: 1s, grace: 1s}
    matrix:
      variant:
        5 ms late: {adversaries: [{nodes: [0], attack: unfair-primary, options: {by: 5ms, after: 3s}}]}
        17 ms late: {adversaries: [{nodes: [0], attack: unfair-primary, options: {by: 17ms, after: 3s}}]}
profiles:
  # The controls that no claim needs take as long as all the rest: their clients all wait.
  quick:
    matrix.seed: {count: 1}
    runs[0].matrix.seed: {count: 1}
    runs[1].matrix.seed: {count: 1}
    runs[2].matrix.clients: [64, 400]
    exclude: [{run: f2, variant: control}, {run: dynamic, variant: control}]
figures:
  - {kind: tput-latency, by: variant, where: {run: peak}, title: "Throughput and latency without faults"}
  - {kind: bars, name: attacks, by: variant, where: {run: ""}, y: throughput, title: "Throughput under the published attacks, f = 1"}
  - {kind: bars, name: attacks-f2, by: variant, where: {run: f2}, y: throughput, title: "Throughput under the published attacks, f = 2"}
  - {kind: bars, name: attacks-dynamic, by: variant, where: {run: dynamic}, y: throughput, title: "Throughput under the published attacks with a dynamic load"}
  - {kind: ratio, by: variant, where: {run: monitoring}, title: "A node's monitoring of a master primary that starts delaying requests at 6 s"}
  - {kind: fault-timeline, name: unfair, by: variant, where: {run: unfair, variant: 5 ms late}, title: "An unfair primary delays one of two clients up to the allowed limit"}
  - {kind: fault-timeline, name: too-unfair, by: variant, where: {run: unfair, variant: 17 ms late}, title: "An unfair primary delays one of two clients beyond the allowed limit"}
# Published is a loss of about 3 % in the worst case, of all loads and sizes.
published:
  - id: attacks
    text: "throughput kept under attack, f = 1"
    source: RBFT (ICDCS 2013), summary
    metric: throughput
    where: {run: ""}
    to: {run: "", variant: none}
    by: variant
    tolerance: 1%
    bound: min
    calibrated: the load is far below capacity, omega_ratio is disabled, and the primary's rate is fitted to the limit
    values: {worst-attack-1: 0.97, worst-attack-2: 0.97}
  - id: attacks-f2
    text: "throughput kept under attack, f = 2"
    source: RBFT (ICDCS 2013), summary
    metric: throughput
    where: {run: f2}
    to: {run: f2, variant: none}
    by: variant
    tolerance: 1%
    bound: min
    calibrated: the load is far below capacity, omega_ratio is disabled, and the primary's rate is fitted to the limit
    values: {worst-attack-1: 0.97, worst-attack-2: 0.97}
  - id: attacks-dynamic
    text: "throughput kept under attack, f = 1, a load that changes"
    source: RBFT (ICDCS 2013), summary
    metric: throughput
    where: {run: dynamic}
    to: {run: dynamic, variant: none}
    by: variant
    tolerance: 1%
    bound: min
    calibrated: the load is far below capacity, omega_ratio is disabled, and the primary's rate is fitted to the limit
    values: {worst-attack-1: 0.97, worst-attack-2: 0.97}
  - id: rivals
    text: throughput kept under attack where nobody compares primaries (published for Aardvark; Prime keeps 0.22, Spinning 0.01)
    source: RBFT (ICDCS 2013), summary
    metric: throughput
    where: {run: ""}
    to: {run: "", variant: none}
    by: variant
    not_comparable: ours is RBFT with one instance, whose primary orders half of what it could; rivals:table1 has these protocols
    values: {control: 0.13}
claims:
  - id: worst-attack-1
    text: "with f = 1 and a correct master primary, worst-attack-1 costs at most 3 % of the throughput (published: about 3 % in the worst case)"
    check: {ratio: throughput, of: {run: "", variant: worst-attack-1}, to: {run: "", variant: none}, min: 0.97}
  - id: worst-attack-1-f2
    text: "with f = 2 and a correct master primary, worst-attack-1 costs at most 3 % of the throughput"
    check: {ratio: throughput, of: {run: f2, variant: worst-attack-1}, to: {run: f2, variant: none}, min: 0.97}
  - id: worst-attack-2
    text: "calibrated: with f = 1, a master primary that proposes 98 % of a light open load costs at most 3 % of the throughput"
    check: {ratio: throughput, of: {run: "", variant: worst-attack-2}, to: {run: "", variant: none}, min: 0.97}
  - id: worst-attack-2-f2
    text: "calibrated: with f = 2, worst-attack-2 costs at most 3 % of the throughput of a light open load"
    check: {ratio: throughput, of: {run: f2, variant: worst-attack-2}, to: {run: f2, variant: none}, min: 0.97}
  - id: beyond-the-limit
    text: "a master primary that exceeds the slowdown limit is replaced, and queued requests complete"
    check: {ratio: throughput, of: {run: "", variant: beyond the limit}, to: {run: "", variant: none}, min: 0.97}
  - id: control
    text: "without backup instances, a slow primary costs at least 40 % of the throughput (published for other protocols: 78 to 99 %)"
    check: {ratio: throughput, of: {run: "", variant: control}, to: {run: "", variant: none}, max: 0.6}
  - id: dynamic
    text: "under a varying load, worst-attack-1 costs at most 3 % of the throughput"
    check: {ratio: throughput, of: {run: dynamic, variant: worst-attack-1}, to: {run: dynamic, variant: none}, min: 0.97}
  - id: dynamic-2
    text: "calibrated: under a varying load, worst-attack-2 costs at most 3 % of the throughput"
    check: {ratio: throughput, of: {run: dynamic, variant: worst-attack-2}, to: {run: dynamic, variant: none}, min: 0.97}
  - id: redundancy
    text: "with enough cores, the backup instance costs at most 10 % of RBFT's peak throughput"
    check: {ratio: peak_tput, of: {run: peak, variant: rbft}, to: {run: peak, variant: one instance}, min: 0.9}
