suite: airtime-boards
doc: the option edge on real machines (sweep --machines), for ../validation.md
base:
  n: 4
  clients: 512
  options: {block: 1024}
  workload: {app: savs, kind: closed, options: {start: steady}, timeout: 1m}
  window: {warmup: 4s, measure: 8s, cooldown: 0s}
matrix:
  seed: {count: 3}
  variant: {quorum: {protocol: quorum}, chain: {protocol: chain}, rbft: {protocol: rbft}, xpaxos: {protocol: xpaxos},
    quorum-gateway: {protocol: quorum, gateways: {count: 1, place: replicas, batch: 1024, delay: 0s}}}
  options.edge: [false, true]
modes: {cluster: {}}
