schema: 1
name: t6-scale
doc: "T6: node scalability on a LAN of servers; use metro for the other half; private links"
links:
  access: {up: 1Gbit/s, down: 1Gbit/s, queue: 268435456}
places:
  - {name: site, link: access, profile: server}
within: {rtt: {median: 300us, p99: 1ms}}
replicas: [site]
clients: [site]
