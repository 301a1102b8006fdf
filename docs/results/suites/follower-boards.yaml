suite: follower-boards
doc: validator throughput with and without followers on Raspberry Pis, for ../followers.md
base:
  clients: 64
  costs: pi4
  workload: {app: market}
  options: {block: 50}
  checks: {linearizability: false}
  window: {warmup: 9s, measure: 20s, cooldown: 1s}
matrix:
  protocol: [chain, rbft, xpaxos]
  variant:
    no followers: {}
    12 relays and 200 leaves: {gossip.content: blocks, gossip.nodes: 12, gossip.leaves: 200}
columns: [block_delay_p99, gossip_share]
