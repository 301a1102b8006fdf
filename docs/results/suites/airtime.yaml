suite: airtime
doc: the option edge for direct devices and behind a device gateway, at fixed loads, for ../airtime.md
base:
  protocol: quorum
  n: 4
  topology: site-2.4ghz
  devices: 2048
  radios: 64
  options: {block: 1024, edge: true}
  workload: {app: savs, kind: closed, options: {start: steady}, timeout: 1h}
  checks: {linearizability: false, liveness_bound: 1h}
  window: {warmup: 4s, measure: 12s, cooldown: 0s}
matrix:
  variant: {quorum-gateway: {gateways: {count: 1, place: replicas, batch: 1024, delay: 0s}}}
  n: [4, 16]
runs:
  - name: four
    set: {devices: 1024, window.warmup: 6s}
    matrix: {protocol: [quorum, chain, xpaxos, rbft], options.edge: [false, true]}
  - name: sixteen # the warm-up covers Quorum's switch to its Backup
    set: {n: 16, devices: 1024, window.warmup: 20s, window.measure: 25s}
    matrix: {protocol: [quorum, chain, xpaxos], options.edge: [false, true]}
  - name: rbft-published # more devices only lengthen its queues, and the simulation
    set: {n: 16, protocol: rbft, devices: 256, options.edge: false, window.warmup: 30s, window.measure: 90s}
  - name: rbft-edge
    set: {n: 16, protocol: rbft, devices: 1024, window.warmup: 20s, window.measure: 45s}
  - name: fast
    set: {topology: site-5ghz, window.warmup: 3s, window.measure: 8s}
    matrix:
      n: [4, 16]
      variant:
        quorum-gateway: {gateways: {count: 1, batch: 1024, delay: 0s}}
        chain-gateway: {protocol: chain, window.warmup: 12s, gateways: {count: 1, batch: 1024, delay: 0s}}
        xpaxos-gateway: {protocol: xpaxos, gateways: {count: 1, batch: 1024, delay: 0s}}
        chain: {protocol: chain}
