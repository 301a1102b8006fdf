suite: turnover
doc: "reconfiguration: members of a PBFT cluster join, leave and are replaced under steady load, compared with a leader crash"
question: "How does reconfiguration affect clients?"
mode: sim
quick_cpu: 5s
base:
  protocol: pbft
  f: 1
  clients: 8192
  client_hosts: 4
  workload: {app: kv, kind: open, arrivals: poisson, rate: 1000/s, timeout: 8s}
  topology: lan
  window: {warmup: 500ms, measure: 3s, cooldown: 100ms}
matrix:
  variant:
    calm: {}
    replace-one: {membership: {changes: [{at: 1500ms, join: [4], leave: [3]}]}}
    replace-leader: {membership: {changes: [{at: 1500ms, join: [4], leave: [0]}]}}
    grow: {membership: {changes: [{at: 1500ms, join: [4, 5, 6], f: 2}]}}
    leader-crash: {faults: [{kind: crash, at: 1500ms, for: 1s, nodes: [0]}]}
  seed: {count: 5}
runs:
  - name: seven
    set: {f: 2}
    matrix:
      variant:
        calm: {}
        replace-one: {membership: {changes: [{at: 1500ms, join: [7], leave: [6]}]}}
        replace-leader: {membership: {changes: [{at: 1500ms, join: [7], leave: [0]}]}}
        shrink: {membership: {changes: [{at: 1500ms, leave: [5, 6], f: 1}, {at: 1500ms, leave: [4]}]}}
        leader-crash: {faults: [{kind: crash, at: 1500ms, for: 1s, nodes: [0]}]}
      seed: {count: 5}
profiles:
  quick: {matrix.seed: {count: 1}, "runs[0].matrix.seed": {count: 1}}
  laptop: {matrix.seed: {count: 2}, "runs[0].matrix.seed": {count: 2}}
figures:
  - {kind: latency-tail, name: four, by: variant, where: {run: ""}, title: "Latency during reconfiguration of a four-replica cluster"}
  - {kind: latency-tail, name: seven, by: variant, where: {run: seven}, title: "Latency during reconfiguration of a seven-replica cluster"}
claims:
  - id: replace-leader
    text: "with 4 replicas, replacing the leader by reconfiguration delays requests at most a tenth as long as a leader crash"
    check: {ratio: latency_max, of: {run: "", variant: replace-leader}, to: {run: "", variant: leader-crash}, max: 0.1}
  - id: replace-leader-n7
    text: "with 7 replicas, replacing the leader by reconfiguration delays requests at most a tenth as long as a leader crash"
    check: {ratio: latency_max, of: {run: seven, variant: replace-leader}, to: {run: seven, variant: leader-crash}, max: 0.1}
