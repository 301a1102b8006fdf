suite: follower-links
doc: 12 relays and 60 leaves on Raspberry Pis and radio links, with default options, for ../followers.md
base:
  clients: 128
  client_hosts: 4
  costs: pi4
  workload: {app: market, kind: open, rate: 20/s}
  gossip: {content: blocks, nodes: 12, leaves: 60}
  window: {measure: 48s} # three terms
  checks: {linearizability: false}
matrix:
  topology: [4g, site-2.4ghz]
  variant:
    Quorum, PAG: {protocol: quorum}
    Chain, PAG: {protocol: chain}
    RBFT, PAG: {protocol: rbft}
    XPaxos, PAG: {protocol: xpaxos}
    Chain, 4 pulling relays: {protocol: chain, gossip.nodes: 4, gossip.leaves: 68}
    Chain, direct download: {protocol: chain, gossip.way: unicast}
columns: [block_delay_p50, block_delay_p99, upload_validator, upload_relay, upload_leaf, gossip_share]
thresholds:
  - {metric: delivery_least, min: 1}
  - {metric: verdicts_wrong, max: 0}
