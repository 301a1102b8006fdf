# Assumed figures; the range of rates is 1 to 10 Gbit/s, the low end here.
schema: 1
name: metro
doc: "City fibre: RTT 2 ms, p99 5 ms, 1 Gbit/s; private links"
links:
  access: {up: 1Gbit/s, down: 1Gbit/s, queue: 268435456, usd_gb: 0.01}
places:
  - {name: site, link: access}
within: {rtt: {median: 2ms, p99: 5ms}}
replicas: [site]
clients: [site]
