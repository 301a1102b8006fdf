suite: marketplace
doc: "goodput, latency and node scalability of Quorum, Chain, RBFT and XPaxos, with PBFT as the reference, under the four marketplace workloads on Raspberry Pi 4"
question: "What do Quorum, Chain, RBFT and XPaxos deliver for the marketplace on Raspberry Pis?"
mode: sim
quick_cpu: 200s
# No protocol or workload option is set: timeouts and ledger periods are derived from the topology.
base:
  protocol: pbft
  topology: t1-site
  client_hosts: 64
  workload: {kind: closed}
  window: {warmup: 2500ms, measure: 1500ms, cooldown: 0s}
matrix:
  workload.app: [registrations, auctions, savs, channels]
  variant:
    quorum-gateway: {protocol: quorum, gateways: {count: 1, batch: 1024, delay: 0s}}
    quorum: {protocol: quorum}
    chain: {protocol: chain}
    rbft: {protocol: rbft}
    xpaxos: {protocol: xpaxos}
    pbft: {protocol: pbft}
  n: [4]
  clients: [64, 256, 1024, 2048]
exclude:
  # Far past their knees, which are below 1,024 clients.
  - {variant: rbft, clients: 2048}
  - {variant: quorum, clients: 2048}
runs:
  - name: latency
    set: {clients: 16, client_hosts: 16}
    matrix:
      workload.app: [registrations, auctions, savs, channels]
      variant:
        quorum-gateway: {protocol: quorum, gateways: {count: 1, batch: 1024, delay: 0s}}
        quorum: {protocol: quorum}
        chain: {protocol: chain}
        rbft: {protocol: rbft}
        xpaxos: {protocol: xpaxos}
        pbft: {protocol: pbft}
      n: [4, 7, 16]
  # One load near the knee of each protocol.
  - name: peak
    matrix:
      workload.app: [registrations, auctions, savs, channels]
      variant:
        quorum-gateway: {protocol: quorum, gateways: {count: 1, batch: 1024, delay: 0s}, clients: 2048}
        quorum: {protocol: quorum, clients: 256}
        chain: {protocol: chain, clients: 2048}
        rbft: {protocol: rbft, clients: 384}
        xpaxos: {protocol: xpaxos, clients: 1024}
        pbft: {protocol: pbft, clients: 768}
      n: [7, 16]
figures:
  - {kind: tput-latency, name: latency-goodput, by: variant, panel_by: workload.app, where: {n: 4}, width: 7in, height: 4.4in}
  - {kind: peak-n, name: peak-replicas, by: variant, panel_by: workload.app, width: 7in, height: 4.4in}
  - {kind: latency-n, name: latency-replicas, by: variant, panel_by: workload.app, where: {clients: 16}, width: 7in, height: 4.4in}
