# The switch of lan, connected to the access point of site-2.4ghz. Gateways are wired, like the replicas.
schema: 1
name: site-wired
doc: "Raspberry Pi 4 replicas on 1 Gbit/s Ethernet; devices share one ideal 2.4 GHz Wi-Fi channel of 72 Mbit/s"
links:
  ethernet: {up: 1Gbit/s, down: 1Gbit/s, queue: 268435456}
  radio: {up: unlimited, down: unlimited, queue: 16777216}
channels:
  wifi: {rate: 72.2Mbit/s, preamble: 36us, neighbours: 0%}
places:
  - {name: site, link: ethernet, profile: pi4}
  - {name: devices, link: radio, channel: wifi, profile: pi4}
within: {rtt: {median: 300us, p99: 1ms}}
default: {rtt: {median: 300us, p99: 1ms}}
paths:
  - {between: [devices, devices], delay: {median: 10us}}
replicas: [site]
clients: [devices]
