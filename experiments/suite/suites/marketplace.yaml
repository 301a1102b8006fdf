suite: marketplace
doc: "goodput, latency and node scalability of Quorum, Chain, RBFT and XPaxos, with PBFT as the reference, under the four marketplace workloads on Raspberry Pi 4"
question: "What do Quorum, Chain, RBFT and XPaxos deliver for the marketplace on Raspberry Pis?"
mode: sim
quick_cpu: 200s
# No protocol or workload option is set: timeouts, ledger periods and the warm-up are derived from the topology.
base:
  protocol: pbft
  n: 4
  topology: t1-site
  client_hosts: 64
  workload: {kind: closed}
  window: {measure: 3s, cooldown: 0s}
matrix:
  workload.app: [registrations, auctions, savs, channels]
  variant:
    quorum-gateway: {protocol: quorum, gateways: {count: 1, batch: 1024, delay: 0s}}
    quorum: {protocol: quorum}
    chain: {protocol: chain}
    rbft: {protocol: rbft}
    xpaxos: {protocol: xpaxos}
    pbft: {protocol: pbft}
  clients: [128, 512]
runs:
  - name: light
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
  # One load at or past the knee for each protocol and size. These windows are shorter than an auction; the profile
  # full measures whole sessions at every load.
  - name: heavy-4
    set: {window: {warmup: 1500ms, measure: 1500ms, cooldown: 0s}}
    matrix:
      workload.app: [registrations, auctions, savs, channels]
      variant:
        quorum-gateway: {protocol: quorum, gateways: {count: 1, batch: 1024, delay: 0s}, clients: 4096, window.measure: 4s}
        quorum: {protocol: quorum, clients: 1536}
        chain: {protocol: chain, clients: 4096}
        rbft: {protocol: rbft, clients: 1024}
        xpaxos: {protocol: xpaxos, clients: 2048}
        pbft: {protocol: pbft, clients: 3072}
  - name: heavy-7
    set: {n: 7, window: {warmup: 1500ms, measure: 1500ms, cooldown: 0s}}
    matrix:
      workload.app: [registrations, auctions, savs, channels]
      variant:
        quorum-gateway: {protocol: quorum, gateways: {count: 1, batch: 1024, delay: 0s}, clients: 2048, window.measure: 4s}
        quorum: {protocol: quorum, clients: 512}
        chain: {protocol: chain, clients: 4096}
        rbft: {protocol: rbft, clients: 768, window.warmup: 1s, window.measure: 1s}
        xpaxos: {protocol: xpaxos, clients: 2048}
        pbft: {protocol: pbft, clients: 1024}
  - name: heavy-16
    set: {n: 16, window: {warmup: 1500ms, measure: 1500ms, cooldown: 0s}}
    matrix:
      workload.app: [registrations, auctions, savs, channels]
      variant:
        quorum-gateway: {protocol: quorum, gateways: {count: 1, batch: 1024, delay: 0s}, clients: 2048, window.measure: 4s}
        quorum: {protocol: quorum, clients: 256}
        chain: {protocol: chain, clients: 4096}
        rbft: {protocol: rbft, clients: 256, window.warmup: 700ms, window.measure: 1s}
        xpaxos: {protocol: xpaxos, clients: 1536}
        pbft: {protocol: pbft, clients: 384}
figures:
  - {kind: tput-latency, name: latency-goodput, by: variant, panel_by: workload.app, where: {n: 4}, width: 7in, height: 4.4in}
  - {kind: peak-n, name: peak-replicas, by: variant, panel_by: workload.app, width: 7in, height: 4.4in}
  - {kind: latency-n, name: latency-replicas, by: variant, panel_by: workload.app, where: {clients: 16}, width: 7in, height: 4.4in}
