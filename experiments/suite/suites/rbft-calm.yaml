suite: rbft-calm
doc: "no instance changes without faults: an idle hour followed by a few requests, bursts, and clients that join and leave"
question: "Does RBFT keep its primary in fault-free runs?"
mode: sim
quick_cpu: 16s
base:
  protocol: rbft
  workload: {app: micro, request_bytes: 8B, reply_bytes: 8B}
  topology: lan
  options: {propagate_delay: 5ms, batch_delay: 5ms}
  window: {warmup: 0s, measure: 60s, cooldown: 0s}
  checks: {linearizability: false}
matrix:
  variant:
    idle: {clients: 5, workload.kind: closed, workload.think: 20ms, workload.phases: [{at: 0s, clients: 1}, {at: 1s, clients: 0}, {at: 3600s, clients: 5}], window.measure: 3602s}
    bursts: {clients: 512, client_hosts: 4, workload.kind: open, workload.rate: 300/s, workload.arrivals: "mmpp:ratio=20,quiet=9s,burst=1s"}
    dynamic: {clients: 50, workload.kind: closed, workload.think: 50ms, workload.phases: [{at: 0s, clients: 1}, {at: 12s, clients: 10}, {at: 24s, clients: 50}, {at: 36s, clients: 10}, {at: 48s, clients: 1}]}
  seed: {count: 10}
profiles:
  quick: {matrix.seed: {count: 3}}
  full: {matrix.seed: {count: 100}}
thresholds:
  - {metric: view_changes, max: 0}
