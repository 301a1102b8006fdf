suite: marketplace
doc: "goodput, latency and node scalability of Quorum, Chain, RBFT and XPaxos, with PBFT as the reference, under the four marketplace workloads on Raspberry Pi 4"
question: "What do Quorum, Chain, RBFT and XPaxos deliver for the marketplace on Raspberry Pis?"
mode: sim
quick_cpu: 200s
# No protocol or workload option is set: timeouts, ledger periods and the warm-up are derived from the topology.
base:
  protocol: pbft
  client_hosts: 16
  workload: {kind: closed}
  window: {measure: 2s, cooldown: 0s}
matrix:
  topology: [t1-site]
  workload.app: [registrations, auctions, savs, channels]
  variant:
    quorum-gateway: {protocol: quorum, gateways: {count: 1, batch: 1024, delay: 0s}}
    quorum: {protocol: quorum}
    chain: {protocol: chain}
    rbft: {protocol: rbft}
    xpaxos: {protocol: xpaxos}
    pbft: {protocol: pbft}
  n: [4, 7, 16]
  clients: [16, 128, 1024, 4096]
exclude:
  - {n: 7, clients: 128}
  - {n: 16, clients: 128}
  - {n: 7, clients: 4096}
  - {n: 16, clients: 4096}
figures:
  - {kind: tput-latency, name: latency-goodput, by: variant, panel_by: workload.app, where: {n: 4}, width: 7in, height: 4.4in}
  - {kind: peak-n, name: peak-replicas, by: variant, panel_by: workload.app, width: 7in, height: 4.4in}
  - {kind: latency-n, name: latency-replicas, by: variant, panel_by: workload.app, where: {clients: 16}, width: 7in, height: 4.4in}
