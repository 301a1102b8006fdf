# Uplink is 20 to 50 Mbit/s in the source; the middle here.
schema: 1
name: 5g
doc: "5G: RTT 25 ms, p99 80 ms, 0.1 % loss in bursts, 35/100 Mbit/s; private links"
links:
  access: {up: 35Mbit/s, down: 100Mbit/s, queue: 16777216, usd_gb: 2}
places:
  - {name: site, link: access}
within: {rtt: {median: 25ms, p99: 80ms}, loss_ppm: 1000, burst: 5}
replicas: [site]
clients: [site]
