suite: pag
doc: "PAG with a thousand members: cost of private and accountable gossip by cause, dissemination speed and detection of offenders, compared with three baselines and with the paper"
question: "What does gossip to a thousand edge nodes cost if it detects free riders and hides which node received which content?"
mode: sim
quick_cpu: 100s
# The setting of the paper: 300 kbit/s in 40 updates per round. The committee has one client that asks now and then.
base:
  protocol: pbft
  clients: 1
  workload: {think: 1s}
  gossip: {nodes: 1000, updates: 40, update_bytes: 938B, round: 1s}
  window: {warmup: 9s, measure: 20s, cooldown: 9s}
  checks: {linearizability: false}
matrix:
  gossip.successors: [3, 4, 5, 6, 7] # monitors and targets as many
runs:
  # Another seed, or a cell that the matrix has would be part of that only.
  - name: sizes
    set: {seed: 2}
    matrix:
      variant:
        10 of 3750 B: {gossip.updates: 10, gossip.update_bytes: 3750B}
        20 of 1875 B: {gossip.updates: 20, gossip.update_bytes: 1875B}
        40 of 938 B: {}
        60 of 625 B: {gossip.updates: 60, gossip.update_bytes: 625B}
        100 of 376 B: {gossip.updates: 100, gossip.update_bytes: 376B}
  - name: members
    set: {seed: 3}
    matrix:
      gossip.nodes: [100, 300, 1000, 3000]
  - name: ways
    set: {seed: 4}
    matrix:
      variant:
        pag: {}
        push: {gossip.way: push}
        push all: {gossip.way: push, gossip.offers: false}
        ledger: {gossip.way: ledger}
        unicast: {gossip.way: unicast}
  # What follows is about who gets what, so little has to travel.
  - name: window
    set: {gossip.nodes: 300, gossip.updates: 5, gossip.update_bytes: 100B, window.measure: 20s}
    matrix:
      variant:
        one round: {gossip.window: 1}
        one round, regular: {gossip.window: 1, gossip.regular: true}
        two rounds: {}
        two rounds, regular: {gossip.regular: true}
  # The source serves eight members, or it would often meet none but free riders.
  - name: riders
    set: {gossip.nodes: 300, gossip.targets: 8, gossip.updates: 5, gossip.update_bytes: 100B, window.measure: 20s}
    matrix:
      gossip.free_riders: [0%, 10%, 20%, 30%, 50%]
      gossip.evict: [true, false]
  - name: loss
    set: {gossip.nodes: 300, gossip.updates: 5, gossip.update_bytes: 100B, transport: datagram}
    matrix:
      loss: [0%, 0.1%, 1%, 5%]
  - name: crash
    set: {gossip.nodes: 300, gossip.updates: 5, gossip.update_bytes: 100B, window.measure: 20s}
    matrix:
      variant:
        a tenth crashes: {faults: [{kind: crash, at: 15s, nodes: [m0-29]}]}
        a tenth leaves and comes back: {faults: [{kind: leave, at: 15s, for: 5s, nodes: [m0-29]}]}
        a tenth has wrong clocks: {faults: [{kind: clock, at: 5s, nodes: [m0-29], offset: 30ms, drift: 100ppm}]}
  # One member deviates from 12 s on.
  - name: deviations
    set: {gossip.nodes: 100, gossip.updates: 5, gossip.update_bytes: 100B}
    matrix:
      variant:
        drop: {adversaries: [{nodes: [m7], attack: drop, options: {after: 12s}}]}
        hoard: {adversaries: [{nodes: [m7], attack: hoard, options: {after: 12s}}]}
        skip: {adversaries: [{nodes: [m7], attack: skip, options: {after: 12s}}]}
        refuse: {adversaries: [{nodes: [m7], attack: refuse, options: {after: 12s}}]}
        false-ack: {adversaries: [{nodes: [m7], attack: false-ack, options: {after: 12s}}]}
        forge: {adversaries: [{nodes: [m7], attack: forge, options: {after: 12s}}]}
        idle: {adversaries: [{nodes: [m7], attack: idle, options: {after: 12s}}]}
        false-lift: {adversaries: [{nodes: [m7], attack: false-lift, options: {after: 12s}}]}  # Relays and leaves follow the marketplace; the first fifth of the relays forwards nothing. A cluster admits 128 relays.
  - name: blocks
    set: {workload: {app: market, kind: open, rate: 200/s, options: {stories: true}}, clients: 200, options.block: 50, gossip.content: blocks, gossip.roster: signed, gossip.nodes: 128, gossip.leaves: 72, gossip.round: 250ms, gossip.free_riders: 20%, window.measure: 10s}
    matrix:
      variant:
        free riders only: {}
        and a silent validator: {adversaries: [{nodes: [2], attack: silent}]}
        and a dead validator: {faults: [{kind: crash, at: 1s, nodes: [2]}]}
profiles:
  quick:
    "runs[8].set": {workload: {app: market, kind: open, rate: 100/s, options: {stories: true}}, clients: 100, options.block: 25, gossip.content: blocks, gossip.roster: signed, gossip.nodes: 50, gossip.round: 250ms, gossip.free_riders: 20%, window.measure: 4s}
    base.gossip.nodes: 200
    base.window.measure: 6s
    "runs[1].matrix": {gossip.nodes: [100, 1000]}
columns: [upload, upload_published, delivery, rounds_99, detection, exclusion, verdicts_right, verdicts_wrong, verdicts_missed]
figures:
  - {kind: metric-axis, name: fanout, x: gossip.successors, by: protocol, where: {run: ""}, y: upload_published, title: "Upload per member against the number of successors, using published message sizes", published: {pbft: [[3, 1057], [4, 1378], [5, 1689], [6, 2046], [7, 2405]]}}
  - {kind: gossip-causes, name: causes, by: variant, where: {run: ways}, title: "Breakdown of member upload for a 300 kbit/s stream"}
  - {kind: gossip-causes, name: sizes, by: variant, where: {run: sizes}, title: "Breakdown of member upload for a 300 kbit/s stream, by number and size of updates"}
  - {kind: gossip-upload, name: upload, by: gossip.successors, where: {run: "", gossip.successors: 3}, title: "Distribution of member upload, using published message sizes", published: {"3": [[939, 0.01], [1058, 0.5], [1176, 0.99], [1252, 1]]}}
  - {kind: gossip-reached, name: reached, by: variant, where: {run: ways}, title: "Dissemination speed of updates"}
  - {kind: gossip-reached, name: window, by: variant, where: {run: window}, title: "Dissemination speed with one or two forwarding rounds, with and without a regular graph (as many predecessors as successors)"}
  - {kind: metric-axis, name: members, x: gossip.nodes, by: protocol, where: {run: members}, y: upload, title: "Upload per member against the number of members"}
  - {kind: metric-axis, name: riders, x: gossip.free_riders, by: gossip.evict, where: {run: riders}, y: delivery, title: "Delivery to honest members against the share of free riders, with and without eviction"}
  - {kind: gossip-timeline, name: evictions, by: gossip.evict, where: {run: riders, gossip.free_riders: 50%}, title: "Half of the members forward nothing from the start"}
  - {kind: metric-axis, name: loss, x: loss, by: protocol, where: {run: loss}, y: upload, title: "Upload under message loss, for five 100 B updates per round"}
  - {kind: gossip-reached, name: crash, by: variant, where: {run: crash}, title: "Dissemination continues when 30 of 300 members crash in round 14 or have a clock offset of 30 ms"}
  - {kind: disclosure, title: "Interactions disclosed to a coalition"}
published:
  - id: bandwidth
    text: "upload of a member by successors, 300 kbit/s"
    source: "PAG (ICDCS 2016), results of the authors' simulator"
    metric: upload_published
    where: {run: ""}
    by: gossip.successors
    tolerance: 15%
    values: {"3": 1057, "4": 1378}
  - id: bandwidth
    text: "the same, more successors"
    source: "PAG (ICDCS 2016), results of the authors' simulator"
    metric: upload_published
    where: {run: ""}
    by: gossip.successors
    tolerance: 20%
    values: {"5": 1689, "6": 2046, "7": 2405}
  - id: bandwidth
    text: "distribution over the members, 3 successors"
    source: "PAG (ICDCS 2016), results of the authors' simulator"
    where: {run: "", gossip.successors: 3}
    by: metric
    tolerance: 15%
    values:
      upload_published_p1: {value: 939, not_comparable: "the longer a run, the nearer members are to their mean; the length of theirs was not published"}
      upload_published_p50: 1058
      upload_published_p99: {value: 1176, not_comparable: "the longer a run, the nearer members are to their mean; the length of theirs was not published"}
  - id: sizes
    text: "upload of a member by number and size of the updates, 300 kbit/s"
    source: "PAG (ICDCS 2016), results of the authors' simulator"
    metric: upload_published
    where: {run: sizes}
    by: variant
    tolerance: 15%
    values: {10 of 3750 B: 694, 20 of 1875 B: 813, 40 of 938 B: 1057, 60 of 625 B: 1300, 100 of 376 B: 1792}
  # Their curve is that of 1,000 members with more successors: f = ln(N) / 2.
  - id: scalability
    text: "upload for 500, 3,003, 22,104, 162,941 and 1.2 million members, by the successors that stand for them"
    source: "PAG (ICDCS 2016), figure on scalability"
    metric: upload_published
    where: {run: ""}
    by: gossip.successors
    tolerance: 20%
    values: {"3": 1070, "4": 1390, "5": 1700, "6": 2060, "7": 2420}
  - id: delivery
    text: "share of the updates that a member gets, by successors"
    source: "PAG (ICDCS 2016), results of the authors' simulator"
    metric: delivery
    where: {run: ""}
    by: gossip.successors
    tolerance: 1%
    values: {"3": 0.996, "4": 1, "5": 1, "6": 1, "7": 1}
claims:
  - id: delivery
    text: "with 3 successors, members receive at least 99.5 % of the updates"
    check: {value: delivery, where: {run: "", gossip.successors: 3}, min: 0.995}
  - id: window
    text: "with one round of forwarding instead of two, members receive at most 96 % of the updates"
    check: {value: delivery, where: {run: window, variant: one round}, max: 0.96}
  - id: price
    text: "with modern cryptography and short buffermaps, each of 1,000 members uploads at most 700 kbit/s for a 300 kbit/s stream"
    check: {value: upload_messages, where: {run: members, gossip.nodes: 1000}, max: 700}
  - id: riders
    text: "if half of the members are free riders and are evicted, correct members receive at least 99 % of the updates"
    check: {value: delivery, where: {run: riders, gossip.free_riders: 50%, gossip.evict: true}, min: 0.99}
  - id: impunity
    text: "if half of the members are free riders and are not evicted, correct members receive at most 97 % of the updates"
    check: {value: delivery, where: {run: riders, gossip.free_riders: 50%, gossip.evict: false}, max: 0.97}
  - id: blocks
    text: "every correct member receives every block within 12 rounds of its certificate, even with a Byzantine validator"
    check: {value: delivery_least, where: {run: blocks}, for_each: [variant], min: 1}
  - id: crash
    text: "if a tenth of the members crash, the others still receive at least 99 % of the updates"
    check: {value: delivery, where: {run: crash, variant: a tenth crashes}, min: 0.99}
thresholds:
  - {metric: verdicts_wrong, max: 0}
  - {metric: verdicts_missed, max: 0}
  - {metric: detection, max: 3}
