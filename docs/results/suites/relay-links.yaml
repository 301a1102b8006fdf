suite: relay-links
doc: relays on slow and thin links with a fixed and an adaptive round, for ../followers.md
base:
  protocol: chain
  clients: 20
  workload: {app: market, kind: open, rate: 5/s}
  gossip: {content: blocks, roster: signed, nodes: 8}
  window: {warmup: 140s, measure: 256s, cooldown: 40s} # the measurement covers four of the longest terms
  checks: {linearizability: false}
matrix:
  gossip.max_round: [500ms, 8s]
  variant:
    10 ms away:
      faults:
        - {kind: slow-link, from: [m0-7], delay: 10ms}
        - {kind: slow-link, from: [0, 1, 2, 3], to: [m0-7], delay: 10ms}
    50 ms away:
      faults:
        - {kind: slow-link, from: [m0-7], delay: 50ms}
        - {kind: slow-link, from: [0, 1, 2, 3], to: [m0-7], delay: 50ms}
    200 ms away:
      faults:
        - {kind: slow-link, from: [m0-7], delay: 200ms}
        - {kind: slow-link, from: [0, 1, 2, 3], to: [m0-7], delay: 200ms}
    256 kbit/s up: {faults: [{kind: capacity, from: [m0-7], rate: 256kbit/s}]}
    128 kbit/s up: {faults: [{kind: capacity, from: [m0-7], rate: 128kbit/s}]}
    64 kbit/s up: {faults: [{kind: capacity, from: [m0-7], rate: 64kbit/s}]}
columns: [gossip_share, block_delay_p50, upload_relay, delivery, verdicts_wrong]
