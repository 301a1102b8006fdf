# Next to no delay, so that a throughput is what the uplink of the busiest replica allows.
schema: 1
name: lan-25mbit
doc: "One site where replicas have 25 Mbit/s and clients 10 Gbit/s; private links"
links:
  thin: {up: 25Mbit/s, down: 25Mbit/s, queue: 268435456}
  wide: {up: 10Gbit/s, down: 10Gbit/s, queue: 268435456}
places:
  - {name: replicas, link: thin}
  - {name: clients, link: wide}
within: {rtt: {median: 300us}}
default: {rtt: {median: 300us}}
replicas: [replicas]
clients: [clients]
