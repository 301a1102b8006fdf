suite: relay-gossip
doc: the gossip among relays with free riders and faulty validators, for ../followers.md
base:
  protocol: pbft
  workload: {app: market, kind: open, rate: 100/s}
  options: {block: 25}
  gossip: {content: blocks, roster: signed, nodes: 50}
  window: {warmup: 13s, measure: 32s, cooldown: 7s} # the measurement covers eight terms
  checks: {linearizability: false}
matrix:
  variant:
    no fault: {}
    10 free riders: {adversaries: [{nodes: [m0-9], attack: hoard, options: {after: 17s}}]}
    5 relays crash: {faults: [{kind: crash, at: 17s, nodes: [m0-4]}]}
    a validator crashes: {faults: [{kind: crash, at: 17s, nodes: [2]}]}
columns:
  [block_delay_p50, block_delay_p99, delivery, gossip_share, upload_relay, upload_validator, detection, exclusion,
   verdicts_right, verdicts_wrong, verdicts_missed]
thresholds:
  - {metric: verdicts_wrong, max: 0}
