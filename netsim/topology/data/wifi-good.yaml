# The p99 is published; rates are the ends of 50 to 100 Mbit/s.
schema: 1
name: wifi-good
doc: "Good Wi-Fi: RTT 5 ms, p99 90 ms, 0.1 % loss in bursts, 50/100 Mbit/s; private links"
links:
  access: {up: 50Mbit/s, down: 100Mbit/s, queue: 16777216}
places:
  - {name: site, link: access}
within: {rtt: {median: 5ms, p99: 90ms}, loss_ppm: 1000, burst: 5}
replicas: [site]
clients: [site]
