# 0.3 to 1 Mbit/s in the source; the middle here.
schema: 1
name: lte-m
doc: "LTE-M: RTT 120 ms, p99 500 ms, 1 % loss in bursts, 0.6 Mbit/s; private links"
links:
  access: {up: 600kbit/s, down: 600kbit/s, queue: 4194304, usd_gb: 500}
places:
  - {name: site, link: access}
within: {rtt: {median: 120ms, p99: 500ms}, loss_ppm: 10000, burst: 5}
replicas: [site]
clients: [site]
