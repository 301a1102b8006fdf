# For what jitter does by itself: equal but for the deviation.
schema: 1
name: jitter-8ms
doc: "Normal delay of 60 ms one way with a deviation of 8 ms, 1 Gbit/s; private links"
jitter: independent
links:
  access: {up: 1Gbit/s, down: 1Gbit/s, queue: 268435456}
places:
  - {name: site, link: access}
within: {delay: {median: 60ms, sigma: 8ms}}
replicas: [site]
clients: [site]
