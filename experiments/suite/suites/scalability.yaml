suite: scalability
doc: "goodput, latency and traffic of Quorum, Chain, RBFT and XPaxos against the number of replicas, alone and through a portal, on Wi-Fi, a wired site and a WAN; and PBFT's cost of agreement on a LAN"
question: "How do Quorum, Chain, RBFT and XPaxos scale with the number of replicas on Wi-Fi, a wired site and a WAN?"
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
  seed: {count: 1}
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
      seed: {count: 1}
  - name: deployed # a portal queues at most 4,096 transactions
    set: {workload: {app: registrations, kind: closed, timeout: 1h}, checks.liveness_bound: 1h,
      portals: 1, gateways.patience: 1h,
      clients: 4096, client_hosts: 64, window: {measure: 5s, precision: 10%}}
    matrix: {topology: [site-2.4ghz, site-wired, ec2-mean-7], protocol: [quorum, chain, rbft, xpaxos], n: [4, 7, 16, 31]}
  - name: deployed-latency
    set: {workload: {app: registrations, kind: closed, timeout: 1h}, checks.liveness_bound: 1h,
      portals: 1, gateways.patience: 1h,
      clients: 1, client_hosts: 1, window: {measure: 10s, precision: 5%, metric: latency_p50}}
    matrix: {topology: [site-2.4ghz, site-wired, ec2-mean-7], protocol: [quorum, chain, rbft, xpaxos], n: [4, 7, 16, 31]}
  - name: alone # a gateway that batches like a portal, but needs no block certificates
    set: {workload: {app: registrations, kind: closed, timeout: 1h}, checks.liveness_bound: 1h,
      options.block: 0, gateways: {count: 1, mode: pipelined, place: replicas, batch: 128, delay: 0s, patience: 1h, check: 0%},
      clients: 4096, client_hosts: 64, window: {measure: 5s, precision: 10%}}
    matrix: {topology: [site-2.4ghz, site-wired, ec2-mean-7], protocol: [quorum, chain, rbft, xpaxos], n: [4, 7, 16, 31]}
  - name: alone-latency
    set: {workload: {app: registrations, kind: closed, timeout: 1h}, checks.liveness_bound: 1h,
      options.block: 0, gateways: {count: 1, mode: pipelined, place: replicas, batch: 128, delay: 0s, patience: 1h, check: 0%},
      clients: 1, client_hosts: 1, window: {measure: 10s, precision: 5%, metric: latency_p50}}
    matrix: {topology: [site-2.4ghz, site-wired, ec2-mean-7], protocol: [quorum, chain, rbft, xpaxos], n: [4, 7, 16, 31]}
  - name: messages # one direct client, so that nothing is batched
    set: {clients: 1, client_hosts: 1, workload.request_bytes: 1KiB, window: {warmup: 100ms, measure: 1s, cooldown: 50ms}}
    matrix: {protocol: [quorum, chain, rbft, xpaxos], n: [4, 7, 16, 31]}
exclude: # for their CPU time
  - {run: [deployed, alone], protocol: rbft, n: 31}
auto: {cap: 100ms, metric: latency_p99, from: 500/s, to: 1M/s, precision: 5%}
profiles:
  full:
    runs[1].matrix.n: [4, 7, 16, 31, 64, 100]
    runs[1].matrix.seed: {count: 3}
    runs[2].matrix.n: [4, 7, 16, 31, 64, 100]
    runs[3].matrix.n: [4, 7, 16, 31, 64, 100]
    runs[3].matrix.seed: {count: 3}
    runs[4].matrix.n: [4, 7, 16, 31, 64, 100]
    runs[5].matrix.n: [4, 7, 16, 31, 64, 100]
    runs[6]:
      name: lossy # under random loss, TCP's rate wanders for minutes, so an adaptive window would end by chance
      set: {workload: {app: registrations, kind: closed, timeout: 1h}, checks.liveness_bound: 1h,
        portals: 1, gateways.patience: 1h,
        clients: 4096, client_hosts: 64, window: {warmup: 30s, measure: 60s}}
      matrix: {topology: [wan], protocol: [quorum, chain, rbft, xpaxos], n: [7], seed: {count: 3}}
    runs[7]:
      name: deployed-large # adaptive windows would take over 20 GB
      set: {workload: {app: registrations, kind: closed, timeout: 1h}, checks.liveness_bound: 1h,
        portals: 1, gateways.patience: 1h,
        clients: 4096, client_hosts: 64, window: {warmup: 4m, measure: 12m}}
      matrix: {topology: [site-2.4ghz], protocol: [quorum, chain, xpaxos], n: [64, 100]}
    runs[8]:
      name: alone-large
      set: {workload: {app: registrations, kind: closed, timeout: 1h}, checks.liveness_bound: 1h,
        options.block: 0, gateways: {count: 1, mode: pipelined, place: replicas, batch: 128, delay: 0s, patience: 1h, check: 0%},
        clients: 4096, client_hosts: 64, window: {warmup: 4m, measure: 12m}}
      matrix: {topology: [site-2.4ghz], protocol: [quorum, chain, xpaxos], n: [64, 100]}
    exclude: # for their CPU time
      - {run: [deployed, alone], topology: site-2.4ghz, n: [64, 100]}
      - {run: [deployed-large, alone-large], protocol: quorum, n: 100} # its Backup serves it, in 17 GB; see the page
      - {n: [64, 100], seed: [2, 3]}
      - {protocol: rbft, n: [64, 100]}
      - {protocol: rbft, n: 31, seed: [2, 3]}
  # The other profiles have only the runs of PBFT.
  pbft:
    matrix.seed: {count: 7}
    runs[0].matrix.seed: {count: 7}
    question: "What does agreement cost from 4 to 100 replicas, and where is the peak?"
    exclude: [{run: [deployed, deployed-latency, alone, alone-latency, messages]}]
    figures:
      - {kind: peak-n, by: protocol, where: {run: peak}, cap: 100ms, title: "Peak throughput against the number of replicas"}
      - {kind: tput-latency, by: n, where: {run: peak}, y: latency_p50, band: latency_p99, title: "Throughput and latency as the load rises to the peak"}
      - {kind: latency-n, by: protocol, where: {run: ""}, y: latency_p50, band: latency_p99, title: "Latency of 64 clients against the number of replicas"}
      - {kind: messages-n, by: protocol, where: {run: ""}, title: "Messages per request against the number of replicas"}
      - {kind: bytes-n, by: protocol, where: {run: ""}, title: "Bytes per request against the number of replicas"}
  quick:
    matrix.n: [4, 7, 16, 31]
    matrix.seed: {count: 1}
    runs[0].matrix.n: [4, 7, 16]
    runs[0].matrix.seed: {count: 1}
    auto.precision: 20%
    question: "What does agreement cost from 4 to 100 replicas, and where is the peak?"
    exclude: [{run: [deployed, deployed-latency, alone, alone-latency, messages]}]
    figures:
      - {kind: peak-n, by: protocol, where: {run: peak}, cap: 100ms, title: "Peak throughput against the number of replicas"}
      - {kind: tput-latency, by: n, where: {run: peak}, y: latency_p50, band: latency_p99, title: "Throughput and latency as the load rises to the peak"}
      - {kind: latency-n, by: protocol, where: {run: ""}, y: latency_p50, band: latency_p99, title: "Latency of 64 clients against the number of replicas"}
      - {kind: messages-n, by: protocol, where: {run: ""}, title: "Messages per request against the number of replicas"}
      - {kind: bytes-n, by: protocol, where: {run: ""}, title: "Bytes per request against the number of replicas"}
  laptop:
    matrix.n: [4, 7, 10, 16, 25, 40]
    matrix.seed: {count: 3}
    runs[0].matrix.n: [4, 7, 16, 31]
    runs[0].matrix.seed: {count: 2}
    auto.precision: 20%
    question: "What does agreement cost from 4 to 100 replicas, and where is the peak?"
    exclude: [{run: [deployed, deployed-latency, alone, alone-latency, messages]}]
    figures:
      - {kind: peak-n, by: protocol, where: {run: peak}, cap: 100ms, title: "Peak throughput against the number of replicas"}
      - {kind: tput-latency, by: n, where: {run: peak}, y: latency_p50, band: latency_p99, title: "Throughput and latency as the load rises to the peak"}
      - {kind: latency-n, by: protocol, where: {run: ""}, y: latency_p50, band: latency_p99, title: "Latency of 64 clients against the number of replicas"}
      - {kind: messages-n, by: protocol, where: {run: ""}, title: "Messages per request against the number of replicas"}
      - {kind: bytes-n, by: protocol, where: {run: ""}, title: "Bytes per request against the number of replicas"}
  paper:
    matrix.seed: {count: 7}
    runs[0].matrix.seed: {count: 7}
    base.window: {warmup: 1s, measure: 10s, cooldown: 200ms}
    question: "What does agreement cost from 4 to 100 replicas, and where is the peak?"
    exclude: [{run: [deployed, deployed-latency, alone, alone-latency, messages]}]
    figures:
      - {kind: peak-n, by: protocol, where: {run: peak}, cap: 100ms, title: "Peak throughput against the number of replicas"}
      - {kind: tput-latency, by: n, where: {run: peak}, y: latency_p50, band: latency_p99, title: "Throughput and latency as the load rises to the peak"}
      - {kind: latency-n, by: protocol, where: {run: ""}, y: latency_p50, band: latency_p99, title: "Latency of 64 clients against the number of replicas"}
      - {kind: messages-n, by: protocol, where: {run: ""}, title: "Messages per request against the number of replicas"}
      - {kind: bytes-n, by: protocol, where: {run: ""}, title: "Bytes per request against the number of replicas"}
figures:
  - {kind: metric-axis, name: deployed-goodput, y: goodput, x: n, x_scale: log2, y_scale: log, by: protocol, panel_by: topology,
    where: {run: [deployed, deployed-large]}, width: 7in, title: Saturated goodput through a portal}
  - {kind: metric-axis, name: alone-goodput, y: goodput, x: n, x_scale: log2, y_scale: log, by: protocol, panel_by: topology,
    where: {run: [alone, alone-large]}, width: 7in, title: Saturated goodput without block certificates}
  - {kind: latency-n, name: deployed-latency, by: protocol, panel_by: topology, where: {run: deployed-latency}, width: 7in,
    title: Latency of one device through a portal}
  - {kind: latency-n, name: alone-latency, by: protocol, panel_by: topology, where: {run: alone-latency}, width: 7in,
    title: Latency of one device without block certificates}
  - {kind: metric-axis, name: limit-share, y: limit_share, x: n, x_scale: log2, y_min: 0, by: protocol,
    where: {run: [deployed, deployed-large], topology: site-2.4ghz}, title: "Saturated goodput through a portal, as a share of the channel's limit"}
  # The formulas are in docs/results/scalability.md.
  - kind: metric-axis
    name: messages
    title: Messages per request of one direct client, beside the count that follows from each paper
    x: n
    y: msgs_per_req
    x_scale: log2
    y_scale: log
    where: {run: messages}
    published:
      quorum: [[4, 8], [7, 14], [16, 32], [31, 62]]
      chain: [[4, 5], [7, 8], [16, 17], [31, 32]]
      rbft: [[4, 68], [7, 308], [16, 3152], [31, 21452]]
      xpaxos: [[4, 4], [7, 17], [16, 65], [31, 257]]
  - kind: metric-axis
    name: bytes
    title: Bytes per request of 1 KiB, beside the copies of its body that each paper sends
    x: n
    y: bytes_per_req
    x_scale: log2
    y_scale: log
    where: {run: messages}
    published:
      quorum: [[4, 4096], [7, 7168], [16, 16384], [31, 31744]]
      chain: [[4, 4096], [7, 7168], [16, 16384], [31, 31744]]
      rbft: [[4, 16384], [7, 50176], [16, 262144], [31, 984064]]
      xpaxos: [[4, 2048], [7, 4096], [16, 8192], [31, 16384]]
  - {kind: peak-n, by: protocol, where: {run: peak}, cap: 100ms, title: "Peak throughput against the number of replicas"}
  - {kind: tput-latency, by: n, where: {run: peak}, y: latency_p50, band: latency_p99, title: "Throughput and latency as the load rises to the peak"}
  - {kind: latency-n, by: protocol, where: {run: ""}, y: latency_p50, band: latency_p99, title: "Latency of 64 clients against the number of replicas"}
  - {kind: messages-n, by: protocol, where: {run: ""}, title: "Messages per request against the number of replicas"}
  - {kind: bytes-n, by: protocol, where: {run: ""}, title: "Bytes per request against the number of replicas"}
