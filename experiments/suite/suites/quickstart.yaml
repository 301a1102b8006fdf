suite: quickstart
doc: the IoT marketplace on PBFT at three cluster sizes and two loads, and one run with a leader crash
question: "How does the marketplace perform on PBFT at three cluster sizes, and what does a leader crash cost?"
mode: sim
quick_cpu: 10s
# Deadlines count in ticks of ledger time. A session, such as an auction from its opening to the key, takes up to 20 of
# them: short ticks, and a warm-up of 20 or more, so that every run measures whole sessions of all families.
base:
  protocol: pbft
  clients: 256
  client_hosts: 1
  workload: {app: market, kind: open, arrivals: poisson, rate: 200/s, timeout: 5s, options: {stories: true, tick: 20ms, epoch_ticks: 30}}
  topology: lan
  window: {warmup: 800ms, measure: 1s, cooldown: 50ms}
matrix:
  f: [1, 2, 3]
  workload.rate: [200/s, 800/s]
  seed: {count: 2}
runs:
  - name: leader-crash
    set:
      f: 1
      clients: 1024
      workload: {app: market, kind: open, arrivals: poisson, rate: 300/s, timeout: 5s, options: {stories: true}}
      window: {warmup: 1s, measure: 8s, cooldown: 100ms}
      faults: [{kind: crash, at: 3s, for: 2s, nodes: [0]}]
  - name: capacity
    set:
      workload: {app: market, kind: closed, timeout: 5s, options: {stories: true, tick: 10ms, epoch_ticks: 40}}
      window: {warmup: 200ms, measure: 150ms, cooldown: 0s}
    matrix: {f: [1, 2, 3]}
figures:
  - {kind: tput-latency, by: n, where: {run: ""}, y: latency_p50, band: latency_p99, title: "Throughput and latency of the marketplace"}
  - {kind: peak-n, by: protocol, where: {run: capacity}, cap: 1s, title: "Throughput of 256 closed-loop clients without think time, against the number of replicas"}
  - {kind: latency-n, by: workload.rate, where: {run: ""}, y: latency_p50, title: "Median latency against the number of replicas"}
  - {kind: messages-n, by: workload.rate, where: {run: ""}, title: "Messages per request against the number of replicas"}
  - {kind: latency-cdf, by: n, where: {run: "", workload.rate: 800/s}, title: "Distribution of latency at the higher load"}
  - {kind: fault-timeline, where: {run: leader-crash}, title: "Leader crash and recovery"}
