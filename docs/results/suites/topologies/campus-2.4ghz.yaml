# site-2.4ghz with three channels, whose access points are connected by the switch of lan.
schema: 1
name: campus-2.4ghz
doc: "three ideal 2.4 GHz Wi-Fi channels of 72 Mbit/s; the replicas share the first with its devices"
links:
  radio: {up: unlimited, down: unlimited, queue: 16777216}
channels:
  a: {rate: 72.2Mbit/s, preamble: 36us, neighbours: 0%}
  b: {rate: 72.2Mbit/s, preamble: 36us, neighbours: 0%}
  c: {rate: 72.2Mbit/s, preamble: 36us, neighbours: 0%}
places:
  - {name: hall-a, link: radio, channel: a, profile: pi4}
  - {name: hall-b, link: radio, channel: b, profile: pi4}
  - {name: hall-c, link: radio, channel: c, profile: pi4}
within: {delay: {median: 10us}}
default: {rtt: {median: 300us, p99: 1ms}}
replicas: [hall-a]
clients: [hall-a, hall-b, hall-c]
