schema: 1
name: t7-heterogeneous
doc: "T7: three Pi 5, one Pi 4 and one node behind 4G, for stragglers; f = 1 with n = 5; private links"
links:
  wired: {up: 1Gbit/s, down: 1Gbit/s, queue: 268435456}
  lte: {up: 12Mbit/s, down: 35Mbit/s, queue: 16777216, usd_gb: 2}
places:
  - {name: bench, link: wired, profile: pi5}
  - {name: slow, link: wired, profile: pi4}
  - {name: remote, link: lte, profile: pi5}
within: {rtt: {median: 300us, p99: 1ms}}
paths:
  - {between: [bench, slow], rtt: {median: 300us, p99: 1ms}}
  - {between: [bench, remote], rtt: {median: 45ms, p99: 150ms}, loss_ppm: 5000, burst: 5}
  - {between: [slow, remote], rtt: {median: 45ms, p99: 150ms}, loss_ppm: 5000, burst: 5}
replicas: [bench, bench, bench, slow, remote]
clients: [bench]
