schema: 1
name: portal-link
doc: "All hosts share one token bucket of 4 Mbit/s, with a queue of 100 ms"
links:
  open: {up: unlimited, down: unlimited, queue: 16777216}
channels:
  shared: {kind: plain, rate: 4Mbit/s, framing: 14, burst: 1600, queue: 51600}
places:
  - {name: site, link: open, channel: shared}
within: {delay: {median: 10us}}
replicas: [site]
clients: [site]
