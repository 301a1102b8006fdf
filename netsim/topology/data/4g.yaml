# Assumed; uplink 5 to 20 and downlink 20 to 50 Mbit/s, the middles here.
schema: 1
name: 4g
doc: "4G: RTT 45 ms, p99 150 ms, 0.5 % loss in bursts, 12/35 Mbit/s; private links"
links:
  access: {up: 12Mbit/s, down: 35Mbit/s, queue: 16777216, usd_gb: 2}
places:
  - {name: site, link: access}
within: {rtt: {median: 45ms, p99: 150ms}, loss_ppm: 5000, burst: 5}
replicas: [site]
clients: [site]
