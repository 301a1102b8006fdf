suite: protocol-claims
doc: "the central claim of each of Quorum, Chain, RBFT and XPaxos, under the conditions of its paper and on a site"
question: "Under which conditions does each protocol's own claim hold?"
mode: sim
quick_cpu: 250s
base: # the site of the suite marketplace
  f: 1
  topology: site-2.4ghz
  radios: 64
  portals: 1
  workload: {app: savs, kind: closed, options: {start: steady, stories: true}, timeout: 1h}
  checks: {liveness_bound: 1h}
  window: {measure: 10s, precision: 5%}
matrix: # latency
  variant:
    one-client: {devices: 1, portals: 0, workload: {app: micro}}
    two-direct: {devices: 2, portals: 0}
    one-portal: {devices: 1}
    many-portal: {devices: 64}
  protocol: [quorum, chain, rbft, xpaxos]
runs:
  - name: throughput
    matrix:
      variant:
        large-requests: {portals: 0, devices: 256, topology: lan-25mbit, workload: {app: micro, request_bytes: 4096B}}
        direct: {devices: 1024, portals: 0}
        direct-own-radios: {devices: 1024, radios: 1024, portals: 0}
        concentrators: {devices: 1024}
        own-radios: {devices: 1024, radios: 1024}
      protocol: [quorum, chain, rbft, xpaxos]
  - name: robustness # the portal has its own board, so that only a replica is faulty
    set: {devices: 128, gateways.place: own, window: {warmup: 5s, measure: 30s}}
    matrix:
      variant:
        healthy: {}
        crash: {faults: [{kind: crash, nodes: [0], at: 6s}]}
        slow-leader: {adversaries: [{nodes: [0], attack: delay, options: {after: 6s}}]}
        flood: {adversaries: [{nodes: [0], attack: flood, options: {after: 6s}}]}
      protocol: [quorum, chain, rbft, xpaxos]
  - name: price # three replicas, synced logs, the same batches, and no certified blocks, which Raft lacks
    set: {portals: 0, options: {batch_max: 64, pipeline: 8}}
    matrix:
      variant:
        regions: {topology: ec2-mean, cores: 8, options: {batch_max: 20, pipeline: 512, checkpoint: 1024},
          workload: {app: micro, request_bytes: 1024B}, window.measure: 3s}
        site: {}
      devices: [1, 1024, 3000]
      protocol: [xpaxos, etcd-raft]
exclude: [{variant: regions, devices: 1024}, {variant: site, devices: 3000}]
profiles:
  quick: {} # the same runs, because the known failures depend on their windows
figures:
  - {kind: claims, name: quorum-latency, claims: [quorum-latency], by: variant, width: 7in,
    y_label: "Median latency / Quorum's", title: Latency compared with Quorum}
  - {kind: claims, name: chain-throughput, claims: [chain-throughput], by: variant, width: 7in,
    y_label: "Goodput / Chain's", title: Goodput compared with Chain}
  - {kind: claims, name: xpaxos-latency, claims: [xpaxos-latency], by: variant,
    y_label: "Median latency / Raft's", title: Latency of XPaxos compared with Raft}
  - {kind: claims, name: xpaxos-throughput, claims: [xpaxos-throughput], by: variant,
    y_label: "Goodput / Raft's", title: Goodput of XPaxos compared with Raft}
  - {kind: fault-timeline, name: slow-leader, by: protocol, where: {variant: slow-leader}, panels: [throughput, latency], width: 7in}
  - {kind: fault-timeline, name: flood, by: protocol, where: {variant: flood}, panels: [throughput, latency], width: 7in}
claims: # a known failure is a condition under which the protocol's claim does not hold; values within 5 % tie
  - id: quorum-latency
    text: no other protocol has a lower median latency than Quorum
    check: {ratio: latency_p50, of: {run: "", protocol: [chain, rbft, xpaxos]}, to: {run: "", protocol: quorum},
      for_each: [variant], min: 0.95}
    known:
      - {where: {variant: two-direct, protocol: xpaxos}, value: 0.79, reason: contention makes Quorum abort to its Backup}
  - id: chain-throughput
    text: no other protocol has a higher goodput than Chain
    check: {ratio: goodput, of: {run: throughput, protocol: [quorum, rbft, xpaxos]}, to: {run: throughput, protocol: chain},
      for_each: [variant], max: 1.05}
    known:
      - {where: {variant: direct-own-radios, protocol: xpaxos}, value: 1.26, reason: XPaxos has one replica fewer}
      - {where: {variant: own-radios, protocol: xpaxos}, value: 1.08, reason: XPaxos has one replica fewer}
  - id: rbft-robustness
    text: with a Byzantine leader, no other protocol has a higher goodput than RBFT
    check: {ratio: goodput, of: {variant: [slow-leader, flood], protocol: [quorum, chain, xpaxos]}, to: {protocol: rbft},
      for_each: [variant], max: 1.05}
    known:
      - {where: {variant: flood}, value: 19.8, reason: RBFT cannot isolate a flooding replica on a shared channel}
  - id: xpaxos-latency
    text: with one client, the median latency of XPaxos is within 20 % of Raft's
    check: {ratio: latency_p50, of: {run: price, protocol: xpaxos, devices: 1}, to: {protocol: etcd-raft, devices: 1},
      for_each: [variant], max: 1.2}
    known:
      - {where: {variant: site}, value: 1.45, reason: XPaxos waits three times as long for SD cards}
  - id: xpaxos-throughput
    text: under heavy load, the goodput of XPaxos is at least 80 % of Raft's
    check: {ratio: goodput, of: {run: price, protocol: xpaxos, devices: [1024, 3000]}, to: {protocol: etcd-raft},
      for_each: [variant, clients], min: 0.8}
    known:
      - {where: {variant: site}, value: 0.64, reason: signed requests and replies take airtime}
