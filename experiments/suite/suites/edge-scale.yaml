suite: edge-scale
doc: "Four validators and up to 10,000 followers: block delay, validator upload and follower upload for direct download, plain gossip and PAG"
question: "How do blocks reach 10,000 followers, and what does accountability cost?"
mode: sim
quick_cpu: 15s
# About one marketplace block per second, for 60 virtual seconds. Relays join PAG during the warm-up.
base:
  protocol: pbft
  clients: 128 # enough for the arrivals while direct download blocks the validators' links
  workload: {app: market, kind: open, rate: 50/s, options: {stories: true}}
  options: {block: 50}
  gossip: {content: blocks}
  window: {warmup: 13s, measure: 40s, cooldown: 7s}
  checks: {linearizability: false}
matrix:
  gossip.way: [unicast, push, pag]
  variant:
    32 followers: {gossip.nodes: 12, gossip.leaves: 20}
    212 followers: {gossip.nodes: 12, gossip.leaves: 200}
    1000 followers: {gossip.nodes: 12, gossip.leaves: 988}
    3000 followers: {gossip.nodes: 24, gossip.leaves: 2976}
    10000 followers: {gossip.nodes: 64, gossip.leaves: 9936}
profiles:
  quick:
    base.window.measure: 10s
    matrix.variant:
      32 followers: {gossip.nodes: 12, gossip.leaves: 20}
      212 followers: {gossip.nodes: 12, gossip.leaves: 200}
      1000 followers: {gossip.nodes: 12, gossip.leaves: 988}
columns: [block_delay_p50, block_delay_p99, upload_validator, upload_relay, upload_leaf, cpu_relay, gossip_share]
figures:
  - name: delay
    title: "Time from a block's certificate to its execution by a follower. Plain gossip and PAG use the same rounds, so their curves overlap"
    kind: metric-axis
    by: gossip.way
    names: {unicast: Direct download, push: Plain gossip, pag: PAG}
    x: variant
    x_label: Followers
    y: block_delay_p99
    y_scale: log
  - name: validator-upload
    title: "Upload of a validator, consensus included"
    kind: metric-axis
    by: gossip.way
    names: {unicast: Direct download, push: Plain gossip, pag: PAG}
    x: variant
    x_label: Followers
    y: upload_validator
    y_scale: log
  - name: follower-upload
    title: "Mean upload of a follower, over relays and leaves"
    kind: metric-axis
    by: gossip.way
    names: {unicast: Direct download, push: Plain gossip, pag: PAG}
    x: variant
    x_label: Followers
    y: upload
    y_label: Follower upload (kbit/s)
  - name: relay-upload
    title: "Upload of a relay, which serves the other relays and its leaves"
    kind: metric-axis
    by: gossip.way
    names: {unicast: Direct download, push: Plain gossip, pag: PAG}
    x: variant
    x_label: Followers
    y: upload_relay
    y_scale: log
claims:
  - id: validators
    text: "with PAG, the upload of a validator grows by less than 10 % from 20 to 200 leaves"
    check: {ratio: upload_validator, of: {gossip.way: pag, variant: 212 followers}, to: {gossip.way: pag, variant: 32 followers}, max: 1.1}
  - id: delay
    text: "with PAG, 99 % of the blocks reach a follower within 3 s"
    check: {value: block_delay_p99, where: {gossip.way: pag}, for_each: [variant], max: 3000}
  - id: gossip
    text: "relays receive at least 95 % of the blocks through PAG, and pull the rest"
    check: {value: gossip_share, where: {gossip.way: pag}, for_each: [variant], min: 0.95}
  - id: accountability-upload
    text: "with 12 relays and 200 leaves, accountability adds at most 20 % to the upload of a relay"
    check: {ratio: upload_relay, of: {gossip.way: pag, variant: 212 followers}, to: {gossip.way: push, variant: 212 followers}, max: 1.2}
  - id: accountability-delay
    text: "with 12 relays and 200 leaves, accountability adds at most 10 % to the median block delay"
    check: {ratio: block_delay_p50, of: {gossip.way: pag, variant: 212 followers}, to: {gossip.way: push, variant: 212 followers}, max: 1.1}
thresholds:
  - {metric: delivery_least, min: 1}
  - {metric: verdicts_wrong, max: 0}
