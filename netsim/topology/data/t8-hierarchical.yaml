schema: 1
name: t8-hierarchical
doc: "T8: a hierarchy: devices at sites on Wi-Fi, the gateways of the sites, and a metro cluster that they are clients of; private links"
links:
  fibre: {up: 1Gbit/s, down: 1Gbit/s, queue: 268435456, usd_gb: 0.01}
  station: {up: 50Mbit/s, down: 100Mbit/s, queue: 16777216}
places:
  - {name: metro, link: fibre, profile: gw-x86}
  - {name: sites, link: station, profile: pi5}
  - {name: devices, link: station, profile: a53}
within: {rtt: {median: 2ms, p99: 5ms}}
paths:
  - {between: [metro, sites], rtt: {median: 7ms, p99: 92ms}, loss_ppm: 1000, burst: 5} # assumed: Wi-Fi, then fibre
  - {between: [metro, devices], rtt: {median: 7ms, p99: 92ms}, loss_ppm: 1000, burst: 5}
  - {between: [sites, sites], rtt: {median: 5ms, p99: 90ms}, loss_ppm: 1000, burst: 5}
  - {between: [sites, devices], rtt: {median: 5ms, p99: 90ms}, loss_ppm: 1000, burst: 5}
  - {between: [devices, devices], rtt: {median: 5ms, p99: 90ms}, loss_ppm: 1000, burst: 5}
replicas: [metro]
clients: [sites]
gateways: [sites]
devices: [devices]
