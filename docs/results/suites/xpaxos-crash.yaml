suite: xpaxos-crash
doc: the leader of XPaxos crashes permanently on a LAN, for ../stability.md
base:
  protocol: xpaxos
  clients: 4
  window: {measure: 10s}
  faults: [{kind: crash, nodes: [0], at: 5s}]
matrix:
  variant:
    1 of 3: {f: 1}
    1 of 5: {f: 2}
    1 of 7: {f: 3}
    3 of 7: {f: 3, faults: [{kind: crash, nodes: [0, 1, 2], at: 5s}]}
