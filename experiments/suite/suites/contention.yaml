suite: contention
doc: "Quorum's abort rate by number of clients and jitter, compared with the analytical model, and the rate of conflicting requests"
question: "How much contention arises between clients, and what does it cost?"
mode: sim
quick_cpu: 53s
base:
  timing: fixed # the same timeouts on every topology, as the experiments require
  workload: {app: w11, kind: closed, options: {operation: bid}}
  topology: lan
  window: {warmup: 0s, measure: 500ms, cooldown: 0s}
  checks: {linearizability: false}
# Bids in 1,000 auctions, of which one has an eighth of them.
matrix:
  protocol: [pbft]
  clients: [2, 4, 8, 16, 32]
  seed: {count: 6}
runs:
  # Each client is a gateway on a host of its own: requests that share a connection keep their order. After an abort the
  # Backup serves those who wait.
  - name: ladder
    set:
      compose: [quorum, {backup: {over: pbft, k: 16, growth: 1}}]
      options: {delta: 500ms}
      workload: {app: w11, kind: closed, think: 1s, pauses: exponential}
      window.measure: 60s
    matrix:
      variant:
        1 client: {clients: 1, client_hosts: 1}
        2 clients: {clients: 2, client_hosts: 2}
        4 clients: {clients: 4, client_hosts: 4}
        8 clients: {clients: 8, client_hosts: 8}
        16 clients: {clients: 16, client_hosts: 16}
        32 clients: {clients: 32, client_hosts: 32}
      topology: [jitter-200us, jitter-3ms, jitter-8ms, jitter-15ms]
      seed: {count: 6}
  # Long enough for hundreds of aborts.
  - name: formula
    set:
      compose: [quorum, {backup: {over: pbft, k: 16, growth: 1}}]
      options: {delta: 500ms}
      workload: {app: w11, kind: closed, think: 1s, pauses: exponential}
      window.measure: 600s
      clients: 8
      client_hosts: 8
    matrix:
      topology: [jitter-3ms, jitter-15ms]
      f: [1, 2]
      seed: {count: 12}
  - name: rungs
    set:
      compose: [quorum, {backup: {over: pbft, k: 16, growth: 1}}]
      options: {delta: 500ms}
      workload: {app: w11, kind: closed, think: 1s, pauses: exponential, options: {operation: bid, turn: 2s}}
      window.measure: 60s
      topology: jitter-8ms
      clients: 8
      client_hosts: 8
    matrix:
      workload.options.rung: [k0, k1, k2, k3]
      seed: {count: 3}
  # 50 requests per second at random, over links as they are.
  - name: links
    set: {protocol: rbft, clients: 32, client_hosts: 32, transport: tcp, workload: {app: micro, kind: open, rate: 50/s}, window.measure: 60s}
    matrix:
      topology: [lan, metro, wifi-good, 5g, wifi-busy]
      seed: {count: 3}
  # People of a market wait for the answer before they touch a connector or a pallet again, and orders for energy commute.
  # Quorum aborts all the same. Ledger time is one more client, which asks once a second.
  - name: markets
    set:
      compose: [quorum, {backup: {over: pbft, k: 16, growth: 1}}]
      options: {delta: 500ms}
      workload: {kind: closed, think: 1s, pauses: exponential, keys: 200, options: {tick: 1s}}
      window: {warmup: 20s, measure: 60s}
      topology: jitter-8ms
    matrix:
      workload.app: [charging, supply-chain, energy]
      variant:
        2 clients: {clients: 2, client_hosts: 2}
        4 clients: {clients: 4, client_hosts: 4}
        8 clients: {clients: 8, client_hosts: 8}
        16 clients: {clients: 16, client_hosts: 16}
      seed: {count: 6}
# The formula is checked with two runs of ten minutes, for enough aborts to count.
profiles:
  quick:
    matrix.seed: {count: 1}
    runs[0].matrix.seed: {count: 1}
    runs[1].matrix.seed: {count: 2}
    runs[2].matrix.seed: {count: 1}
    runs[3].matrix.seed: {count: 1}
    runs[4].matrix.seed: {count: 1}
figures:
  - {kind: metric-clients, name: aborts, by: topology, where: {run: ladder}, y: abort_rate, band: divergence_expected, title: "Quorum aborts per request under normally distributed jitter, for four values of its standard deviation"}
  - {kind: metric-clients, name: formula, by: topology, where: {run: formula}, y: abort_rate_to_expected, title: "Quorum's abort rate relative to the analytical model, in long runs with 8 clients"}
  - {kind: tput-latency, name: rungs, by: workload.options.rung, where: {run: rungs}, y: abort_rate, title: "Aborts per request by contention level; clients that take turns (k0) cause no aborts"}
  - {kind: metric-clients, name: overlap, by: topology, where: {run: ladder}, y: overlap, title: "Clients with a request in flight"}
  - {kind: metric-clients, name: conflicts, by: protocol, where: {run: ""}, y: conflict, title: "Share of bids submitted while two in-flight bids target the same auction (1,000 auctions, Zipf exponent 0.99)"}
  - {kind: metric-clients, name: markets, by: workload.app, where: {run: markets}, y: abort_rate, band: conflict, names: {charging: charging, supply-chain: supply-chain, energy: energy}, title: "Quorum aborts per transaction in three markets, with 8 ms of jitter"}
claims:
  - id: follows-15ms
    text: "with 4 replicas and 15 ms of jitter, Quorum's abort rate is within 15 % of the predicted rate"
    check: {value: abort_rate_to_expected, where: {run: formula, topology: jitter-15ms, f: 1}, min: 0.85, max: 1.15}
  - id: follows-15ms-n7
    text: "with 7 replicas and 15 ms of jitter, Quorum's abort rate is within 15 % of the predicted rate"
    check: {value: abort_rate_to_expected, where: {run: formula, topology: jitter-15ms, f: 2}, min: 0.85, max: 1.15}
  - id: follows-3ms
    text: "with 4 replicas and 3 ms of jitter, where aborts are rare, Quorum's abort rate is within 30 % of the predicted rate"
    check: {value: abort_rate_to_expected, where: {run: formula, topology: jitter-3ms, f: 1}, min: 0.7, max: 1.3}
  - id: alone
    text: "Quorum never aborts with a single client"
    check: {value: abort_rate, where: {run: ladder, variant: 1 client, topology: jitter-15ms}, max: 0}
  - id: token
    text: "Quorum never aborts if clients take turns"
    check: {value: abort_rate, where: {run: rungs, workload.options.rung: k0}, max: 0}
  - id: commute
    text: "Quorum aborts even if transactions commute: at least once per 100 transactions in an energy market with 8 clients"
    check: {value: abort_rate, where: {run: markets, workload.app: energy, variant: 8 clients}, min: 0.01}
published:
  - text: "Share of requests in different orders at 50 requests per second, as derived for two requests and normal jitter of 0.05, 0.2, 3, 8 and 15 ms; these links have longer tails, and more than two requests meet"
    metric: divergence
    where: {run: links}
    by: topology
    values: {lan: 0.004, metro: 0.014, wifi-good: 0.19, 5g: 0.4, wifi-busy: 0.57}
  - text: "Share of requests that meet a conflict, as derived by 1 - exp(-c(c-1)/2 * sum of the squared shares of the keys) for c clients, which is an approximation: exact are 0.028, 0.146, 0.478, 0.903 and 1"
    metric: conflict
    where: {run: ""}
    by: clients
    values: {"2": 0.028, "4": 0.15, "8": 0.54, "16": 0.96, "32": 1}
