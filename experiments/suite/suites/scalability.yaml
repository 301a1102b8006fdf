suite: scalability
doc: cost of the protocol alone (micro) from 4 to 100 replicas, at a light load and at the highest that keeps the tail below a bound
question: "What does agreement cost from 4 to 100 replicas, and where is the peak?"
mode: sim
quick_cpu: 43s
base:
  protocol: pbft
  clients: 64
  client_hosts: 4
  workload: {app: micro, kind: closed, outstanding: 1, request_bytes: 0B, reply_bytes: 0B}
  topology: lan
  window: {warmup: 200ms, measure: 1s, cooldown: 50ms}
  checks: {linearizability: false}
matrix:
  n: [4, 7, 10, 13, 16, 19, 22, 25, 28, 31, 34, 37, 40, 64, 100]
  seed: {count: 7}
runs:
  - name: peak
    set:
      clients: 4096
      client_hosts: 8
      workload: {app: micro, kind: open, arrivals: poisson, request_bytes: 0B, reply_bytes: 0B, timeout: 2s}
      window: {warmup: 50ms, measure: 200ms, cooldown: 10ms}
    matrix:
      n: [4, 7, 10, 16, 31, 64, 100]
      workload.rate: [auto]
      seed: {count: 7}
auto: {cap: 100ms, metric: latency_p99, from: 500/s, to: 1M/s, precision: 5%}
profiles:
  quick: {matrix.n: [4, 7, 16, 31], matrix.seed: {count: 1}, "runs[0].matrix.n": [4, 7, 16], "runs[0].matrix.seed": {count: 1}, auto.precision: 20%}
  laptop:
    matrix.n: [4, 7, 10, 16, 25, 40]
    matrix.seed: {count: 3}
    runs[0].matrix.n: [4, 7, 16, 31]
    runs[0].matrix.seed: {count: 2}
    auto.precision: 20%
  paper: {base.window: {warmup: 1s, measure: 10s, cooldown: 200ms}}
figures:
  - {kind: peak-n, by: protocol, where: {run: peak}, cap: 100ms, title: "Peak throughput against the number of replicas"}
  - {kind: tput-latency, by: n, where: {run: peak}, y: latency_p50, band: latency_p99, title: "Throughput and latency as the load rises to the peak"}
  - {kind: latency-n, by: protocol, where: {run: ""}, y: latency_p50, band: latency_p99, title: "Latency of 64 clients against the number of replicas"}
  - {kind: messages-n, by: protocol, where: {run: ""}, title: "Messages per request against the number of replicas"}
  - {kind: bytes-n, by: protocol, where: {run: ""}, title: "Bytes per request against the number of replicas"}
