# The constant network of published simulations of HotStuff.
schema: 1
name: lan-1ms
doc: "Constant 1 ms one way, no jitter, 10 Gbit/s; private links"
links:
  access: {up: 10Gbit/s, down: 10Gbit/s, queue: 1073741824}
places:
  - {name: site, link: access}
within: {delay: {median: 1ms}}
replicas: [site]
clients: [site]
