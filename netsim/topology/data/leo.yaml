# Assumed figures.
schema: 1
name: leo
doc: "Low-orbit satellite: RTT 50 ms, p99 200 ms, 1 % loss in bursts, 10/100 Mbit/s; private links"
links:
  access: {up: 10Mbit/s, down: 100Mbit/s, queue: 16777216, usd_gb: 2}
places:
  - {name: site, link: access}
within: {rtt: {median: 50ms, p99: 200ms}, loss_ppm: 10000, burst: 5}
replicas: [site]
clients: [site]
