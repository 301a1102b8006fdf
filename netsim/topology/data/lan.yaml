# Assumed figures, inside published metro values.
schema: 1
name: lan
doc: "One switch: RTT 0.3 ms, p99 1 ms, 1 Gbit/s; private links"
links:
  access: {up: 1Gbit/s, down: 1Gbit/s, queue: 268435456}
places:
  - {name: site, link: access}
within: {rtt: {median: 300us, p99: 1ms}}
replicas: [site]
clients: [site]
