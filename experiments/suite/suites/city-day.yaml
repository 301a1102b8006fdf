suite: city-day
doc: "24 hours of a city with 10,000 devices on PBFT: all transaction families, each with its daily load pattern, and an audit of the ledger's money"
question: "How does a city's load vary over a day, and does the ledger conserve money?"
mode: sim
quick_cpu: 2s
# Ledger time moves every 5 s, and services are judged every quarter of an hour.
base:
  protocol: pbft
  topology: metro
  clients: 64
  client_hosts: 1
  workload:
    app: city
    kind: open
    rate: 2/s
    arrivals: timetable:day=24h
    keys: 10000
    mix: {anchor: 40, channel: 20, service: 15, energy: 10, access: 5, auction: 5, charging: 3, supply-chain: 1, register: 1, cover: 1, firmware: 1}
    options: {tick: 5s, users: 1000, services: 32, epoch_ticks: 180, param.t_retain_ms: 3600000}
  window: {warmup: 0s, measure: 24h, cooldown: 0s}
  checks: {linearizability: false}
matrix:
  seed: {count: 1}
# A day of 96 s in a city of 200 devices.
profiles:
  quick:
    base.workload.rate: 50/s
    base.workload.arrivals: timetable:day=96s
    base.workload.keys: 200
    base.workload.options: {tick: 100ms, users: 100, services: 2, epoch_ticks: 20}
    base.window.measure: 96s
columns: [rejected, audit]
figures:
  - kind: load-classes
    name: day
    title: Transactions in a city by family, over 24 hours from midnight
    width: 178mm
    height: 80mm
    colours: {anchor: sky, channel: indigo, service: olive, energy: orange, access: yellow, auction: green, charging: vermilion, supply-chain: wine, register: black, cover: purple, firmware: blue}
claims:
  - id: money
    text: "money is conserved, and all other invariants of the ledger hold, at every checkpoint and at the end of the day"
    check: {value: audit, min: 1}
  - id: taken
    text: "the ledger rejects no transaction"
    check: {value: rejected, max: 0}
