suite: edge
doc: "throughput, latency, energy and cost of five protocols on boards at one site, in a city, and at two or three sites with a cloud; the effect of gateways between devices and replicas; and the cost of a city's markets"
question: "How do five protocols perform on single-board computers over wireless links, with and without gateways?"
mode: sim
quick_cpu: 41s
# Devices append readings of 152 bytes. Nobody asks again before an answer can be there, whatever the radio link.
base:
  protocol: pbft
  client_hosts: 32
  workload: {app: micro, kind: closed, request_bytes: 152B, reply_bytes: 16B}
  options: {client_timeout: 2s}
  window: {warmup: 1s, measure: 4s, cooldown: 0s}
  checks: {linearizability: false}
matrix:
  variant:
    pbft: {protocol: pbft}
    rbft: {protocol: rbft}
    xpaxos: {protocol: xpaxos}
    aliph: {protocol: aliph, options: {delta: 500ms}}
    etcd-raft: {protocol: etcd-raft}
  topology: [t1-site, t2-metro, t3-edge-cloud]
  clients: [32, 128, 512]
  seed: {count: 3}
runs:
  # One load through clients of the protocol, and through gateways on the boards of the replicas.
  - name: gateways
    set: {clients: 512, workload: {app: micro, kind: open, rate: 500/s, request_bytes: 152B, reply_bytes: 16B}}
    matrix:
      variant:
        direct: {}
        transparent: {gateways: {mode: transparent, place: replicas}}
        anchored: {gateways: {mode: anchored, place: replicas}}
      protocol: [pbft, rbft, xpaxos, etcd-raft]
      topology: [t1-site, t2-metro, t3-edge-cloud]
      seed: {count: 3}
  # The markets of tier 2 and a whole city, with the signatures and the work of the ledger.
  - name: markets
    set:
      clients: 128
      workload: {kind: closed}
      window: {warmup: 4s, measure: 4s, cooldown: 0s}
    matrix:
      protocol: [pbft]
      workload.app: [charging, supply-chain, energy, city]
      topology: [t1-site, t2-metro, t3-edge-cloud]
      seed: {count: 3}
profiles:
  quick:
    matrix.seed: {count: 1}
    runs[0].matrix.seed: {count: 1}
    runs[1].matrix.seed: {count: 1}
    runs[1].matrix.topology: [t1-site]
columns: [cpu_ms_per_req, energy_j_per_req, client_bytes_per_req, cpct_usd]
figures:
  - {kind: tput-latency, name: site, by: variant, where: {run: "", topology: t1-site}, title: "T1: four Raspberry Pi 4 and 32 to 512 devices, on private links with the delays of Wi-Fi"}
  - {kind: tput-latency, name: metro, by: variant, where: {run: "", topology: t2-metro}, title: "T2: x86 gateways on fibre, half of the devices behind 4G and half behind LTE-M"}
  - {kind: tput-latency, name: edge-cloud, by: variant, where: {run: "", topology: t3-edge-cloud}, title: "T3: Raspberry Pi 5 at sites behind 5G, and one server in the cloud"}
  - {kind: tput-latency, name: energy, by: variant, where: {run: "", topology: t1-site}, y: energy_j_per_req, title: "Energy of a transaction at T1, idle boards included"}
  - {kind: tput-latency, name: cost, by: variant, where: {run: "", topology: t3-edge-cloud}, y: cpct_usd, title: "Cost of a million transactions at T3, with 5G at 2 USD per GB"}
  - {kind: bars, name: gateways-cost, by: variant, where: {run: gateways, topology: t2-metro}, y: cpct_usd, title: "Effect of gateways at T2: transaction cost at 500 transactions per second"}
  - {kind: bars, name: gateways-cpu, by: variant, where: {run: gateways, topology: t1-site}, y: cpu_ms_per_req, title: "Effect of gateways at T1: CPU time of replicas and gateways at 500 transactions per second"}
  - {kind: bars, name: markets-cpu, by: workload.app, where: {run: markets, topology: t1-site}, y: cpu_ms_per_req, title: "CPU time per transaction by market at T1 with 128 devices, relative to charging"}
claims:
  - id: boards
    text: four Raspberry Pi 4 on private 50 Mbit/s links order at least 2,000 transactions per second with PBFT
    check: {value: throughput, where: {run: "", variant: pbft, topology: t1-site, clients: 512}, min: 2k/s}
  - id: idle
    text: "idle power dominates: with 16 times as many devices, PBFT on t1-site uses at most a quarter of the energy per transaction"
    check: {ratio: energy_j_per_req, of: {run: "", variant: pbft, topology: t1-site, clients: 512}, to: {run: "", variant: pbft, topology: t1-site, clients: 32}, max: 0.25}
  - id: group
    text: "on t3-edge-cloud, the median latency of XPaxos, which needs only two replicas, is at least 10 % below PBFT's"
    check: {ratio: latency_p50, of: {run: "", variant: xpaxos, topology: t3-edge-cloud, clients: 128}, to: {run: "", variant: pbft, topology: t3-edge-cloud, clients: 128}, max: 0.9}
  - id: radio
    text: "a gateway, which spares devices the messages to and from every replica, cuts PBFT's cost per transaction on t2-metro by at least a third"
    check: {ratio: cpct_usd, of: {run: gateways, variant: transparent, protocol: pbft, topology: t2-metro}, to: {run: gateways, variant: direct, protocol: pbft, topology: t2-metro}, max: 0.67}
  - id: retention
    text: "on t1-site, where traffic is free and storage dominates, anchoring readings cuts PBFT's cost per transaction by at least 80 %"
    check: {ratio: cpct_usd, of: {run: gateways, variant: anchored, protocol: pbft, topology: t1-site}, to: {run: gateways, variant: direct, protocol: pbft, topology: t1-site}, max: 0.2}
  - id: signatures
    text: "anchoring, with one signature per batch instead of one per reading, at least halves RBFT's CPU time per transaction on t1-site"
    check: {ratio: cpu_ms_per_req, of: {run: gateways, variant: anchored, protocol: rbft, topology: t1-site}, to: {run: gateways, variant: direct, protocol: rbft, topology: t1-site}, max: 0.5}
