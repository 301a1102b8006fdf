suite: xpaxos
doc: "XPaxos between EC2 regions, compared with Raft, PBFT and AZyzzyva: curves for one and two faults, the latency of each group, CPU, and each replica crashed in turn"
question: "Across cloud regions, what does it cost to tolerate both Byzantine and crash faults with as many replicas as Raft?"
mode: sim
quick_cpu: 200s
# As published: closed loops of clients beside the first primary, batches of 20, empty replies, 8 cores. Windows have room for
# what is under way at these delays, and nobody asks again before an answer can be there, whatever the protocol.
base:
  timing: fixed # the published experiments choose their own timeouts
  protocol: xpaxos
  f: 1
  topology: ec2-mean
  workload: {app: micro, kind: closed, request_bytes: 1024B, reply_bytes: 0B}
  client_hosts: 8
  cores: 8
  options: {batch_max: 20, batch_delay: 2ms, pipeline: 512, checkpoint: 1024, windows: 8, resend: 1s, delta: 1250ms, client_timeout: 2500ms, request_timeout: 2500ms, view_change_timeout: 8750ms}
  window: {warmup: 2s, measure: 3s, cooldown: 0s}
  checks: {linearizability: false}
matrix:
  variant:
    XPaxos: {protocol: xpaxos}
    Raft: {protocol: etcd-raft, options: {batch_max: 20, pipeline: 512, checkpoint: 1024, resend: 1s, client_timeout: 2500ms, election_timeout: 2500ms}}
    PBFT: {protocol: pbft, options: {batch_max: 20, batch_delay: 2ms, pipeline: 512, checkpoint: 1024, resend: 1s, client_timeout: 2500ms, view_change_timeout: 8750ms}}
    AZyzzyva: {protocol: azyzzyva, options: {zlight_batch: 20, checkpoint: 8192, history_max: 32768, resend: 1s, delta: 1250ms}}
  f: [1, 2]
  topology: [ec2-mean, ec2-mean-7]
  workload.request_bytes: [1024B, 4096B]
  clients: [100, 350, 700, 1000, 1400, 2100, 3000]
exclude:
  - {f: 1, topology: ec2-mean-7}
  - {f: 2, topology: ec2-mean}
  - {f: 2, workload.request_bytes: 4096B}
  - {workload.request_bytes: 4096B, clients: 1400}
  - {workload.request_bytes: 4096B, clients: 2100}
  - {workload.request_bytes: 4096B, clients: 3000}
runs:
  # The published Paxos sends a request to t followers only, as a leader of Raft does when the others are down.
  - name: t followers
    set:
      protocol: etcd-raft
      options: {batch_max: 20, pipeline: 512, checkpoint: 1024, resend: 1s, client_timeout: 2500ms, election_timeout: 2500ms}
    matrix:
      variant:
        "1 kB, t = 1": {clients: 3000, faults: [{kind: crash, nodes: [2], at: 0s}]}
        "4 kB, t = 1": {clients: 1000, workload.request_bytes: 4096B, faults: [{kind: crash, nodes: [2], at: 0s}]}
        "1 kB, t = 2": {clients: 3000, f: 2, topology: ec2-mean-7, faults: [{kind: crash, nodes: [3, 4], at: 0s}]}
  # One client, and a group that can only be formed without the crashed site.
  - name: groups
    set: {clients: 1, client_hosts: 1, window: {warmup: 40s, measure: 10s, cooldown: 0s}}
    matrix:
      variant:
        CA and VA: {}
        CA and JP: {faults: [{kind: crash, nodes: [1], at: 0s}]}
        VA and JP: {faults: [{kind: crash, nodes: [0], at: 0s}]}
  # Virginia, California and Tokyo crash in turn, each for 20 s.
  - name: crashes
    set:
      clients: 2500
      window: {warmup: 0s, measure: 150s, cooldown: 0s}
      faults: [{kind: crash, nodes: [1], at: 15s, for: 20s}, {kind: crash, nodes: [0], at: 60s, for: 20s}, {kind: crash, nodes: [2], at: 105s, for: 20s}]
    matrix: {variant: {XPaxos: {}}}
  # One fault too many: Tokyo lies from the start, and Virginia crashes.
  - name: anarchy
    set:
      clients: 100
      window: {warmup: 0s, measure: 70s, cooldown: 0s}
      adversaries: [{nodes: [2], attack: mutate}]
      faults: [{kind: crash, nodes: [1], at: 10s, for: 20s}]
    matrix: {variant: {XPaxos: {}}}
profiles:
  quick: {matrix.clients: [100, 1000, 2100, 3000]}
  full: {matrix.seed: {count: 7}, "runs[0].matrix.seed": {count: 7}, "runs[1].matrix.seed": {count: 7}, "runs[2].matrix.seed": {count: 7}}
figures:
  - kind: tput-latency
    name: one-kilobyte
    by: variant
    where: {run: "", f: 1, workload.request_bytes: 1024B}
    title: "Requests of 1 kB, one fault: XPaxos, Raft (published: Paxos), PBFT and AZyzzyva (published: Zyzzyva)"
    published:
      XPaxos: [[200, 89], [5600, 90], [11300, 90], [19000, 97], [26100, 118], [25600, 258]]
      Raft: [[200, 84], [5600, 89], [11000, 90], [23000, 89], [31500, 108], [30500, 183]]
      PBFT: [[2100, 226], [3900, 237], [8000, 237], [12300, 277], [15200, 327], [14400, 471]]
      AZyzzyva: [[100, 209], [2100, 217], [4900, 220], [8700, 224], [12400, 350], [12300, 447]]
  - kind: tput-latency
    name: four-kilobytes
    by: variant
    where: {run: "", f: 1, workload.request_bytes: 4096B}
    title: "Requests of 4 kB, one fault: XPaxos, Raft (published: Paxos), PBFT and AZyzzyva (published: Zyzzyva)"
    published:
      XPaxos: [[200, 101], [1000, 101], [5100, 122], [7800, 199], [8800, 427], [8700, 738]]
      Raft: [[200, 88], [1100, 90], [5200, 96], [8400, 112], [9500, 353], [9500, 674]]
      PBFT: [[100, 223], [400, 228], [1500, 244], [4000, 252], [6200, 587], [6100, 889]]
      AZyzzyva: [[800, 244], [1800, 263], [2900, 308], [3400, 454], [3400, 826]]
  - kind: tput-latency
    name: two-faults
    by: variant
    where: {run: "", f: 2}
    title: "Requests of 1 kB, two faults; delays of Oregon and Singapore are assumed"
    published:
      XPaxos: [[200, 102], [9400, 104], [17400, 110], [19100, 152], [20200, 207], [20100, 288]]
      Raft: [[200, 83], [11000, 91], [19100, 102], [22400, 123], [22500, 168], [22800, 248]]
      PBFT: [[2900, 270], [5800, 304], [6900, 358], [8600, 393], [9300, 435], [9000, 497]]
      AZyzzyva: [[100, 241], [3800, 267], [6900, 285], [8200, 345], [8000, 405], [8100, 458], [8100, 528]]
  - {kind: tput-latency, name: cpu, by: variant, where: {run: "", f: 1, workload.request_bytes: 1024B}, y: cpu_busiest_cores, title: "CPU of the busiest replica, requests of 1 kB, one fault"}
  - {kind: fault-timeline, name: crashes, by: variant, where: {run: crashes}, title: "XPaxos while Virginia (1), California (0) and Tokyo (2) crash in turn, each for 20 s"}
  - {kind: fault-timeline, name: anarchy, by: variant, where: {run: anarchy}, title: "XPaxos in anarchy: Tokyo (2) is Byzantine and Virginia (1) crashes"}
# Within 20 %: what depends on machines. Within 5 %: what follows from delays alone.
published:
  - id: fig7a
    text: peak, 1 kB, t = 1
    source: XFT (OSDI 2016), figure 7a, read off
    calibrated: the uplink of 300 Mbit/s is fitted to the published peaks
    metric: peak_tput
    where: {run: "", f: 1, workload.request_bytes: 1024B}
    by: variant
    tolerance: 20%
    figure: one-kilobyte
    reason: nobody published the rate of the uplink, which is what a peak fills; 300 Mbit/s are assumed
    values:
      XPaxos: 26.1k/s
      Raft: {value: 31.5k/s, not_comparable: "published is Paxos, which sends requests to t followers, not to all 2t: see the next line"}
      PBFT: {value: 15.2k/s, not_comparable: "the published variant sends requests to 2t replicas, not to 3t"}
      AZyzzyva: {value: 12.4k/s, known: 9469/s, reason: "published is Zyzzyva; the rate of the uplink is assumed"}
  - id: fig7a
    text: peak of Raft with t followers, beside Paxos
    source: XFT (OSDI 2016), figure 7a, read off
    calibrated: the uplink of 300 Mbit/s is fitted to the published peaks
    metric: throughput
    where: {run: t followers}
    by: variant
    tolerance: 20%
    values: {"1 kB, t = 1": 31.5k/s}
  - id: fig7b
    text: peak, 4 kB, t = 1
    source: XFT (OSDI 2016), figure 7b, read off
    calibrated: the uplink of 300 Mbit/s is fitted to the published peaks
    metric: peak_tput
    where: {run: "", f: 1, workload.request_bytes: 4096B}
    by: variant
    tolerance: 20%
    figure: four-kilobytes
    reason: nobody published the rate of the uplink, which is what a peak fills; 300 Mbit/s are assumed
    values:
      XPaxos: 8.8k/s
      Raft: {value: 9.5k/s, not_comparable: "published is Paxos, which sends requests to t followers, not to all 2t: see the next line"}
      PBFT: {value: 6.2k/s, not_comparable: "the published variant sends requests to 2t replicas, not to 3t"}
      AZyzzyva: {value: 3.4k/s, reason: "published is Zyzzyva; the rate of the uplink is assumed"}
  - id: fig7b
    text: peak of Raft with t followers, beside Paxos
    source: XFT (OSDI 2016), figure 7b, read off
    calibrated: the uplink of 300 Mbit/s is fitted to the published peaks
    metric: throughput
    where: {run: t followers}
    by: variant
    tolerance: 20%
    values: {"4 kB, t = 1": 9.5k/s}
  - id: fig7c
    text: peak, 1 kB, t = 2
    source: XFT (OSDI 2016), figure 7c, read off
    calibrated: the uplink of 300 Mbit/s is fitted to the published peaks
    metric: peak_tput
    where: {run: "", f: 2}
    by: variant
    figure: two-faults
    not_comparable: the delays of two of the seven regions were not published
    values: {XPaxos: 20.2k/s, Raft: 22.8k/s, PBFT: 9.3k/s, AZyzzyva: 8.2k/s}
  - id: fig7c
    text: peak of Raft with t followers, beside Paxos
    source: XFT (OSDI 2016), figure 7c, read off
    calibrated: the uplink of 300 Mbit/s is fitted to the published peaks
    metric: throughput
    where: {run: t followers}
    by: variant
    not_comparable: the delays of two of the seven regions were not published
    values: {"1 kB, t = 2": 22.8k/s}
  - id: fig8
    text: cores of the busiest replica at the peak, 1 kB, t = 1
    source: XFT (OSDI 2016), figure 8, read off
    metric: cpu_busiest_cores
    where: {run: "", f: 1, workload.request_bytes: 1024B, clients: 3000}
    by: variant
    figure: cpu
    not_comparable: signatures are Ed25519 and code is Go here, RSA and Java there
    values: {XPaxos: 3.98, Raft: 1.66, PBFT: 2.28, AZyzzyva: 2.23}
  - id: fig8
    text: the same, 4 kB
    source: XFT (OSDI 2016), figure 8, read off
    metric: cpu_busiest_cores
    where: {run: "", f: 1, workload.request_bytes: 4096B, clients: 1000}
    by: variant
    not_comparable: signatures are Ed25519 and code is Go here, RSA and Java there
    values: {XPaxos: 2.8, Raft: 1.42, PBFT: 1.95, AZyzzyva: 2.08}
  - id: fig9
    text: nobody is served after the crashes of VA, CA and JP
    source: XFT (OSDI 2016), figure 9, read off
    by: metric
    where: {run: crashes}
    tolerance: 20%
    figure: crashes
    reason: only one of the three time-outs that add up was published
    values:
      "outage[1]": {value: 9s, known: 6.7s}
      "outage[2]": {value: 10.6s, known: 6.7s}
      "outage[3]": {value: 9s, known: 6.6s}
  - id: fig9
    text: throughput before, between and after them
    source: XFT (OSDI 2016), figure 9, read off
    by: metric
    where: {run: crashes}
    tolerance: 20%
    reason: the published latencies are up to half above those of the path; delays are constant here
    values:
      "before_outage[1]": 21k/s
      "before_outage[2]": {value: 13.8k/s, known: 20283/s}
      "before_outage[3]": {value: 7.4k/s, known: 9380/s}
      "after_outage[3]": 21.3k/s
  - id: fig10
    text: "ZooKeeper: peak relative to that of Zab (here Raft, whose leader sends to all followers, too)"
    source: XFT (OSDI 2016), figure 10, read off
    metric: peak_tput
    where: {run: "", f: 1, workload.request_bytes: 1024B}
    to: {run: "", f: 1, workload.request_bytes: 1024B, variant: Raft}
    by: variant
    tolerance: 20%
    reason: requests do nothing here, while the work of ZooKeeper brings the published peaks together
    values: {XPaxos: 1.28, PBFT: 0.73, AZyzzyva: 0.61}
  - id: fig10
    text: the same of Paxos (here Raft with t followers)
    source: XFT (OSDI 2016), figure 10, read off
    metric: peak_tput
    where: {run: t followers}
    to: {run: "", f: 1, workload.request_bytes: 1024B, variant: Raft}
    by: variant
    tolerance: 20%
    reason: requests do nothing here, while the work of ZooKeeper brings the published peaks together
    values:
      "1 kB, t = 1": {value: 1.37, known: 1.94}
  - id: groups
    text: latency of one client by synchronous group
    source: XFT (OSDI 2016), table 3, the round trips on the path
    calibrated: the topology's delays are these round trips
    metric: latency_p50
    where: {run: groups}
    by: variant
    tolerance: 5%
    values: {CA and VA: 88ms, CA and JP: 120ms, VA and JP: 267ms}
claims:
  - id: paxos
    text: "with 1 kB requests and t = 1, XPaxos has at least 0.7 times the peak throughput of Raft with as many active replicas (published for Paxos: 0.83 to 0.93)"
    check: {ratio: peak_tput, of: {run: "", variant: XPaxos, f: 1, workload.request_bytes: 1024B}, to: {run: t followers, variant: "1 kB, t = 1"}, min: 0.7}
  - id: paxos-4kb
    text: "with 4 kB requests and t = 1, XPaxos has at least 0.7 times the peak throughput of Raft with as many active replicas"
    check: {ratio: peak_tput, of: {run: "", variant: XPaxos, f: 1, workload.request_bytes: 4096B}, to: {run: t followers, variant: "4 kB, t = 1"}, min: 0.7}
  - id: paxos-t2
    text: "with 1 kB requests and t = 2, XPaxos has at least 0.7 times the peak throughput of Raft with as many active replicas"
    check: {ratio: peak_tput, of: {run: "", variant: XPaxos, f: 2}, to: {run: t followers, variant: "1 kB, t = 2"}, min: 0.7}
  - id: pbft
    text: "with 1 kB requests and t = 1, XPaxos has at least 1.4 times the peak throughput of PBFT (published: 1.4 to 2.2)"
    check: {ratio: peak_tput, of: {run: "", variant: XPaxos, f: 1, workload.request_bytes: 1024B}, to: {run: "", variant: PBFT, f: 1, workload.request_bytes: 1024B}, min: 1.4}
  - id: pbft-4kb
    text: "with 4 kB requests and t = 1, XPaxos has at least 1.4 times the peak throughput of PBFT"
    check: {ratio: peak_tput, of: {run: "", variant: XPaxos, f: 1, workload.request_bytes: 4096B}, to: {run: "", variant: PBFT, f: 1, workload.request_bytes: 4096B}, min: 1.4}
  - id: pbft-t2
    text: "with 1 kB requests and t = 2, XPaxos has at least 1.4 times the peak throughput of PBFT"
    check: {ratio: peak_tput, of: {run: "", variant: XPaxos, f: 2}, to: {run: "", variant: PBFT, f: 2}, min: 1.4}
  - id: azyzzyva
    text: "with 1 kB requests and t = 1, XPaxos has at least twice the peak throughput of AZyzzyva (published for Zyzzyva: 2.1 to 2.6)"
    check: {ratio: peak_tput, of: {run: "", variant: XPaxos, f: 1, workload.request_bytes: 1024B}, to: {run: "", variant: AZyzzyva, f: 1, workload.request_bytes: 1024B}, min: 2}
  - id: azyzzyva-4kb
    text: "with 4 kB requests and t = 1, XPaxos has at least twice the peak throughput of AZyzzyva"
    check: {ratio: peak_tput, of: {run: "", variant: XPaxos, f: 1, workload.request_bytes: 4096B}, to: {run: "", variant: AZyzzyva, f: 1, workload.request_bytes: 4096B}, min: 2}
  - id: azyzzyva-t2
    text: "with 1 kB requests and t = 2, XPaxos has at least twice the peak throughput of AZyzzyva"
    check: {ratio: peak_tput, of: {run: "", variant: XPaxos, f: 2}, to: {run: "", variant: AZyzzyva, f: 2}, min: 2}
  - id: gap-1
    text: "XPaxos resumes within 10 s after the replica in Virginia crashes (published: under 10 s for each view change)"
    check: {value: "outage[1]", where: {run: crashes}, max: 10s}
  - id: gap-2
    text: "XPaxos resumes within 10 s after the replica in California crashes"
    check: {value: "outage[2]", where: {run: crashes}, max: 10s}
  - id: gap-3
    text: "XPaxos resumes within 10 s after the replica in Tokyo crashes"
    check: {value: "outage[3]", where: {run: crashes}, max: 10s}
  - id: order
    text: "the three crashes cause exactly three view changes"
    check: {value: view_changes, where: {run: crashes}, min: 3, max: 3}
