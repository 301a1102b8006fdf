suite: aliph
doc: "Abstract instances compared with PBFT (single-client latency, peak throughput, large requests), a load that makes Aliph switch instances, and the switching time"
question: "Are Abstract instances as fast as published, and what does switching between them cost?"
mode: sim
quick_cpu: 28s
# Each instance has a composition of its own, so that what is measured is that instance: a Backup follows where it fails.
# All compositions switch by the published rule.
base:
  workload: {app: micro, kind: closed, request_bytes: 0B, reply_bytes: 0B}
  topology: lan
  window: {warmup: 50ms, measure: 200ms, cooldown: 10ms}
  checks: {linearizability: false}
matrix:
  variant:
    quorum: {compose: [quorum, backup], options: {switching: doubling}, clients: 1}
    zlight: {compose: [zlight, backup], options: {switching: doubling}, clients: 1}
    chain: {compose: [chain, backup], options: {switching: doubling}, clients: 1}
    pbft: {protocol: pbft, clients: 1}
  f: [1, 2, 3]
  seed: {count: 3}
runs:
  - name: peak
    set: {client_hosts: 8, window: {warmup: 50ms, measure: 100ms, cooldown: 10ms}}
    matrix:
      variant: {zlight: {compose: [zlight, backup], options: {switching: doubling}}, chain: {compose: [chain, backup], options: {switching: doubling}}, pbft: {protocol: pbft}}
      f: [1, 2, 3]
      clients: [100, 400, 1600, 6400]
  - name: large
    set: {client_hosts: 8, clients: 400}
    matrix:
      variant: {chain: {compose: [chain, backup], options: {switching: doubling}}, pbft: {protocol: pbft}}
      workload.request_bytes: [0B, 1024B, 2048B, 4096B]
  # One client, 10, 50, and one again, which Chain serves for two seconds until it gives way.
  - name: changing-load
    set:
      protocol: aliph
      options: {switching: doubling}
      workload.phases: [{at: 0s, clients: 1}, {at: 3s, clients: 10}, {at: 6s, clients: 50}, {at: 9s, clients: 1}]
      window: {warmup: 0s, measure: 14s, cooldown: 0s}
  # Replica 3 stops until the client has lost its patience, which is after two delays of 5 ms, and is back when Chain begins.
  - name: switching
    set:
      protocol: aliph
      clients: 1
      options: {switching: doubling, delta: 5ms, checkpoint: 16384, low_load: 0s}
      window: {warmup: 0s, measure: 500ms, cooldown: 0s}
      faults: [{kind: pause, nodes: [3], on: {event: accepted, count: 1}, for: 10500us}]
    matrix:
      "faults[0].on.count": [1, 50, 100, 150, 200, 250]
      seed: {count: 5}
  # One client, one millisecond from anybody to anybody, and nothing else that takes time: latency counts delays.
  - name: counts
    set: {costs: none, topology: lan-1ms, clients: 1, client_hosts: 1, window: {warmup: 60ms, measure: 600ms, cooldown: 0s}}
    matrix:
      variant:
        quorum: {compose: [quorum, backup], options: {switching: doubling, checkpoint: 16384}}
        zlight: {compose: [zlight, backup], options: {switching: doubling, checkpoint: 16384}}
        chain: {compose: [chain, backup], options: {switching: doubling, checkpoint: 16384}}
        pbft: {protocol: pbft}
profiles:
  quick: {matrix.seed: {count: 1}, "runs[0].matrix.clients": [100, 400, 1600]}
  full: {matrix.seed: {count: 7}, "runs[0].matrix.seed": {count: 7}, "runs[1].matrix.seed": {count: 7}}
figures:
  - {kind: instances, where: {run: changing-load}, title: "Aliph under a load of 1, 10, 50 and 1 clients"}
  - {kind: switching, where: {run: switching}, title: "Switching time against history length"}
  - {kind: latency-n, by: variant, where: {run: ""}, y: latency_p50, title: "Median latency of one client against the number of replicas"}
  - {kind: peak-n, by: variant, where: {run: peak}, cap: 100ms, title: "Peak throughput against the number of replicas"}
  - {kind: bars, name: large, by: workload.request_bytes, where: {run: large}, title: "Throughput against request size"}
published:
  - id: table
    text: replicas for f = 1
    source: Aliph (EuroSys 2010), comparison of protocols
    metric: replicas
    where: {run: counts}
    by: variant
    values: {quorum: 4, chain: 4, zlight: 4, pbft: 4}
  - id: table
    text: one-way delays on the critical path, of 1 ms each
    source: Aliph (EuroSys 2010), comparison of protocols
    metric: latency_p50
    where: {run: counts}
    by: variant
    tolerance: 1%
    values:
      quorum: 2ms
      zlight: 3ms
      pbft: {value: 4ms, not_comparable: "published is PBFT that answers before the commit; here it answers after it"}
  - id: table
    text: MAC operations per request at the bottleneck, without batches
    source: Aliph (EuroSys 2010), comparison of protocols
    metric: mac_ops_per_req
    where: {run: counts}
    by: variant
    tolerance: 1%
    values:
      chain: {value: 3, not_comparable: "published is what head and tail do; the replicas between them do one more for each batch"}
      zlight: 5
  - id: headlines
    text: "latency of one client, relative to the fast path of Zyzzyva (published: up to 30 % less than earlier protocols)"
    source: Aliph (EuroSys 2010), abstract
    metric: latency_p50
    where: {run: counts}
    to: {run: counts, variant: zlight}
    by: variant
    tolerance: 20%
    values: {quorum: 0.7}
  - id: headlines
    text: "throughput with requests of 4 kB, relative to PBFT (published: up to 360 % more than earlier protocols)"
    source: Aliph (EuroSys 2010), abstract
    metric: throughput
    where: {run: large, workload.request_bytes: 4096B}
    to: {run: large, workload.request_bytes: 4096B, variant: pbft}
    by: variant
    tolerance: 20%
    reason: the paper does not say at which load and size its largest gain was seen
    values:
      chain: {value: 4.6, known: 2.91}
# What the paper reports, and the direction of it as a bound: its numbers are those of other machines.
claims:
  - id: latency
    text: "Quorum answers one client sooner than PBFT (published: Aliph's latency is up to 30 % below that of earlier protocols)"
    check: {ratio: latency_p50, of: {run: "", variant: quorum, f: 1}, to: {run: "", variant: pbft, f: 1}, max: 1}
  - id: large-requests
    text: "with requests of 4 kB Chain has more throughput than PBFT (published: Aliph's throughput is up to 360 % above that of earlier protocols)"
    check: {ratio: throughput, of: {run: large, variant: chain, workload.request_bytes: 4096B}, to: {run: large, variant: pbft, workload.request_bytes: 4096B}, min: 1}
  - id: peak-n4
    text: "with empty requests and 4 replicas, Chain's peak throughput exceeds PBFT's"
    check: {ratio: peak_tput, of: {run: peak, variant: chain, f: 1}, to: {run: peak, variant: pbft, f: 1}, min: 1}
  - id: peak-n7
    text: "with empty requests and 7 replicas, Chain's peak throughput exceeds PBFT's"
    check: {ratio: peak_tput, of: {run: peak, variant: chain, f: 2}, to: {run: peak, variant: pbft, f: 2}, min: 1}
  - id: peak-n10
    text: "with empty requests and 10 replicas, Chain's peak throughput exceeds PBFT's"
    check: {ratio: peak_tput, of: {run: peak, variant: chain, f: 3}, to: {run: peak, variant: pbft, f: 3}, min: 1}
