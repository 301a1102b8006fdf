suite: blockchain
doc: "HotStuff, Kauri and Bullshark with up to 400 replicas on links of 25 Mbit/s, and HotStuff, Jolteon and Bullshark in five regions with crashes"
question: "How do blockchain protocols perform with a hundred replicas on low-bandwidth links, and under crash faults?"
mode: sim
quick_cpu: 250s
# As Berger, Toumia and Reiser: computing is free, nobody checks a request, a leader stays, and nothing is asked for twice. The published
# HotStuff and Kauri put names of 32 bytes into blocks: a request of 18 bytes takes as many here. Bodies are 500 bytes.
# Checkpoints are frequent because a replica remembers how to undo all requests since the last one, and a run holds all replicas.
base:
  timing: fixed # the published experiments choose their own timeouts, and rotate their leaders round-robin
  protocol: hotstuff
  topology: aws-21-derived
  costs: none
  clients: 2400
  client_hosts: 4
  workload: {app: micro, kind: closed, request_bytes: 18B, reply_bytes: 0B, timeout: 10m}
  options: {requests: unchecked, resend: 10m, round_timeout: 10m, client_timeout: 10m, log: false, block: 0, checkpoint: 8}
  window: {cooldown: 0s}
  checks: {linearizability: false, liveness_bound: 10m}
# Answers come by the block, so a window holds about 25 blocks.
matrix:
  variant:
    "HotStuff, names": {options.turn: 4294967296, window.warmup: 5s, window.measure: 20s}
    "HotStuff BLS, names": {options.turn: 4294967296, options.votes: bls, window.warmup: 4s, window.measure: 15s}
    "Kauri, names": {protocol: kauri, clients: 20000, options.votes: bls, options.fanout: 12, options.batch_max: 1000, options.gather: 10m, window.warmup: 4s, window.measure: 5s}
    "HotStuff, bodies": {workload.request_bytes: 500B, options.turn: 4294967296, window.warmup: 50s, window.measure: 230s}
    "Kauri, bodies": {workload.request_bytes: 500B, protocol: kauri, clients: 20000, options.votes: bls, options.fanout: 12, options.batch_max: 1000, options.gather: 10m, window.warmup: 35s, window.measure: 55s}
    # With names Bullshark has as many open requests as Kauri. These and its latency bound it.
    "Bullshark, names": {protocol: bullshark, clients: 20000, options.batches: 1, options.client_timeout: 20s, window.warmup: 4s, window.measure: 8s}
    # It moves bodies by design. Batches are small, so that a round of 128 authors does not take minutes.
    "Bullshark, bodies": {workload.request_bytes: 500B, protocol: bullshark, clients: 20000, options.batch_max: 32, options.batches: 1, options.client_timeout: 20s, window.warmup: 6s, window.measure: 12s}
  n: [32, 64, 128]
runs:
  # Without delays a throughput is what the leader's uplink allows. The formula counts blocks alone, so packets are large
  # and all replicas share the replies. A window holds about 50 blocks, or more.
  - name: formula
    set: {topology: lan-25mbit-bare, options.replier: spread}
    matrix:
      variant:
        "HotStuff, 64": {n: 64, options.turn: 4294967296, window.warmup: 2s, window.measure: 16s}
        "HotStuff, 128": {n: 128, options.turn: 4294967296, window.warmup: 5s, window.measure: 40s}
        "HotStuff, 256": {n: 256, options.turn: 4294967296, window.warmup: 12s, window.measure: 100s}
        "HotStuff, 400": {n: 400, options.turn: 4294967296, window.warmup: 24s, window.measure: 200s}
        "HotStuff BLS, 64": {n: 64, options.turn: 4294967296, options.votes: bls, window.warmup: 2s, window.measure: 14s}
        "HotStuff BLS, 128": {n: 128, options.turn: 4294967296, options.votes: bls, window.warmup: 4s, window.measure: 30s}
        "HotStuff BLS, 256": {n: 256, options.turn: 4294967296, options.votes: bls, window.warmup: 7s, window.measure: 55s}
        "HotStuff BLS, 400": {n: 400, options.turn: 4294967296, options.votes: bls, window.warmup: 10s, window.measure: 85s}
        "Kauri, 64": {n: 64, protocol: kauri, clients: 12000, options.votes: bls, options.fanout: 8, options.pipeline: 3, options.batch_max: 1000, options.gather: 10m, window.warmup: 2s, window.measure: 5s}
        "Kauri, 128": {n: 128, protocol: kauri, clients: 12000, options.votes: bls, options.fanout: 12, options.pipeline: 3, options.batch_max: 1000, options.gather: 10m, window.warmup: 3s, window.measure: 7s}
        "Kauri, 256": {n: 256, protocol: kauri, clients: 12000, options.votes: bls, options.fanout: 16, options.pipeline: 3, options.batch_max: 1000, options.gather: 10m, window.warmup: 4s, window.measure: 9s}
        "Kauri, 400": {n: 400, protocol: kauri, clients: 12000, options.votes: bls, options.fanout: 20, options.pipeline: 3, options.batch_max: 1000, options.gather: 10m, window.warmup: 5s, window.measure: 55s}
  # What the formula leaves out.
  - name: overhead
    set: {topology: lan-25mbit-bare, options.replier: spread}
    matrix:
      variant:
        "HotStuff, headers": {n: 64, options.turn: 4294967296, window.warmup: 2s, window.measure: 16s, topology: lan-25mbit}
        "HotStuff, replies": {n: 64, options.turn: 4294967296, window.warmup: 2s, window.measure: 16s, options.replier: leader}
        "HotStuff, both": {n: 64, options.turn: 4294967296, window.warmup: 2s, window.measure: 16s, topology: lan-25mbit, options.replier: leader}
        "Kauri, headers": {n: 64, protocol: kauri, clients: 12000, options.votes: bls, options.fanout: 8, options.pipeline: 3, options.batch_max: 1000, options.gather: 10m, window.warmup: 2s, window.measure: 5s, topology: lan-25mbit}
        "Kauri, replies": {n: 64, protocol: kauri, clients: 12000, options.votes: bls, options.fanout: 8, options.pipeline: 3, options.batch_max: 1000, options.gather: 10m, window.warmup: 2s, window.measure: 5s, options.replier: leader}
        "Kauri, both": {n: 64, protocol: kauri, clients: 12000, options.votes: bls, options.fanout: 8, options.pipeline: 3, options.batch_max: 1000, options.gather: 10m, window.warmup: 2s, window.measure: 5s, topology: lan-25mbit, options.replier: leader}
  # The published runs offer 2,800 to 133,000 requests a second. This is 100, so only latencies say something. Which replicas
  # crashed there is not known. Here they would lead one after the other, which costs the least.
  - name: regions
    set:
      topology: aws-5
      costs: server
      clients: 4096
      client_hosts: 5
      workload: {app: micro, kind: open, rate: 100/s, request_bytes: 512B, reply_bytes: 0B, timeout: 10m}
      options: {round_timeout: 5s, round_timeout_max: 5s, resend: 5s, block: 0, batch_max: 8192, batch_bytes: 4MiB}
      window: {warmup: 5s, measure: 60s, cooldown: 0s}
    matrix:
      variant:
        "HotStuff": {options.turn: 1, window.measure: 10s}
        "HotStuff, 1 crashed": {options.turn: 1, faults: [{kind: crash, nodes: [1], at: 0s}]}
        "HotStuff, 3 crashed": {options.turn: 1, faults: [{kind: crash, nodes: [1, 2, 3], at: 0s}]}
        "Jolteon": {protocol: jolteon, window.measure: 10s}
        "Jolteon, 1 crashed": {protocol: jolteon, faults: [{kind: crash, nodes: [1], at: 0s}]}
        "Jolteon, 3 crashed": {protocol: jolteon, faults: [{kind: crash, nodes: [1, 2, 3], at: 0s}]}
        "Bullshark": {protocol: bullshark, window.measure: 10s}
        "Bullshark, 1 crashed": {protocol: bullshark, faults: [{kind: crash, nodes: [1], at: 0s}]}
        "Bullshark, 3 crashed": {protocol: bullshark, faults: [{kind: crash, nodes: [1, 2, 3], at: 0s}]}
      n: [10, 20, 50]
profiles:
  quick:
    matrix.n: [128]
    runs[0].matrix.variant:
      "HotStuff, 64": {n: 64, options.turn: 4294967296, window.warmup: 2s, window.measure: 16s}
      "HotStuff BLS, 64": {n: 64, options.turn: 4294967296, options.votes: bls, window.warmup: 2s, window.measure: 14s}
      "Kauri, 64": {n: 64, protocol: kauri, clients: 12000, options.votes: bls, options.fanout: 8, options.pipeline: 3, options.batch_max: 1000, options.gather: 10m, window.warmup: 2s, window.measure: 5s}
    runs[1].matrix.variant:
      "Kauri, both": {n: 64, protocol: kauri, clients: 12000, options.votes: bls, options.fanout: 8, options.pipeline: 3, options.batch_max: 1000, options.gather: 10m, window.warmup: 2s, window.measure: 5s, topology: lan-25mbit, options.replier: leader}
    published[0].values: {"HotStuff, 64": 1272/s, "HotStuff BLS, 64": 1532/s, "Kauri, 64": 12150/s}
    published[1].values: {"Kauri, both": 9833/s}
figures:
  - {kind: latency-n, name: throughput, by: variant, where: {run: ""}, y: throughput, y_scale: log, title: "Throughput in 21 regions at 25 Mbit/s, with request digests (names) or bodies in blocks"}
  - {kind: latency-n, name: regions, by: variant, where: {run: regions}, y: latency_mean, y_scale: log, title: "Latency in five regions at a light load"}
published:
  - id: formula
    text: what the leader's uplink allows, blocks alone
    source: "calculated: uplink / (copies * (32 B + QC / requests of a block))"
    metric: throughput
    where: {run: formula}
    by: variant
    tolerance: 5%
    values: {"HotStuff, 64": 1272/s, "HotStuff, 128": 535/s, "HotStuff, 256": 205/s, "HotStuff, 400": 104/s, "HotStuff BLS, 64": 1532/s, "HotStuff BLS, 128": 760/s, "HotStuff BLS, 256": 379/s, "HotStuff BLS, 400": 242/s, "Kauri, 64": 12150/s, "Kauri, 128": 8100/s, "Kauri, 256": 6075/s, "Kauri, 400": 4860/s}
  - id: overhead
    text: the same for 64 replicas, with the headers of Ethernet and with a leader that sends all replies
    source: "calculated: 1448/1538 of the uplink, and 42 B more for each request"
    metric: throughput
    where: {run: overhead}
    by: variant
    tolerance: 5%
    values: {"HotStuff, headers": 1198/s, "HotStuff, replies": 1251/s, "HotStuff, both": 1178/s, "Kauri, headers": 11439/s, "Kauri, replies": 10445/s, "Kauri, both": 9833/s}
  - id: berger
    text: throughput of 128 replicas at 25 Mbit/s
    source: Berger, Toumia, Reiser (2024)
    metric: throughput
    where: {run: "", n: 128}
    by: variant
    tolerance: 20%
    values:
      "HotStuff, names": 494/s
      "HotStuff BLS, names": 707/s
      "Kauri, names": 6742/s
      "Bullshark, bodies": {value: 2318/s, known: 3256/s, reason: "it follows the size of a batch, which is not known for the published run; 32 requests are our choice, and the load is not steady"}
  - id: regions
    text: latency of Jolteon by replicas (published at 10,000 requests a second)
    source: raw results that the authors of Jolteon and Bullshark published; medians
    metric: latency_mean
    where: {run: regions, variant: Jolteon}
    by: n
    tolerance: 25%
    reason: the prototypes gather requests into batches and spread those before they order them
    values:
      10: {value: 1.3s, known: 522ms}
      20: {value: 1.0s, known: 526ms}
      50: {value: 0.8s, known: 528ms}
  - id: regions
    text: latency of Bullshark by replicas (published at 10,000 requests a second)
    source: raw results that the authors of Jolteon and Bullshark published; medians
    metric: latency_mean
    where: {run: regions, variant: Bullshark}
    by: n
    tolerance: 25%
    reason: the prototypes gather requests into batches and spread those before they order them
    values:
      10: {value: 2.0s, known: 1245ms}
      20: {value: 2.1s, known: 1257ms}
      50: {value: 2.1s, known: 1287ms}
  - id: regions
    text: latency of HotStuff by replicas (published at the highest load)
    source: raw results that the authors of Jolteon and Bullshark published; medians
    metric: latency_mean
    where: {run: regions, variant: HotStuff}
    by: n
    tolerance: 25%
    not_comparable: the load is light here
    values: {10: 1.7s, 20: 1.2s, 50: 2.3s}
  - id: regions
    text: latency of 10 replicas with crashes (published at the highest load)
    source: raw results that the authors of Jolteon and Bullshark published; medians
    metric: latency_mean
    where: {run: regions, n: 10}
    by: variant
    tolerance: 25%
    reason: the load is light here, and which replicas crashed there is not known
    values:
      "HotStuff, 1 crashed": {value: 15s, known: 5424ms}
      "HotStuff, 3 crashed": {value: 53s, known: 10399ms}
      "Jolteon, 1 crashed": 6.7s
      "Jolteon, 3 crashed": {value: 14s, known: 9990ms}
      "Bullshark, 1 crashed": {value: 4.5s, known: 2808ms}
      "Bullshark, 3 crashed": {value: 5.8s, known: 9206ms}
