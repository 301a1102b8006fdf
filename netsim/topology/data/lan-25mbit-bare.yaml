# For calculations that count payload only: in packets of 64 KiB the headers take 0.14 % of a link, and in those of Ethernet 5.9 %.
schema: 1
name: lan-25mbit-bare
doc: "lan-25mbit with packets so large that their headers do not count; private links"
links:
  thin: {up: 25Mbit/s, down: 25Mbit/s, mtu: 65536, queue: 268435456}
  wide: {up: 10Gbit/s, down: 10Gbit/s, mtu: 65536, queue: 268435456}
places:
  - {name: replicas, link: thin}
  - {name: clients, link: wide}
within: {rtt: {median: 300us}}
default: {rtt: {median: 300us}}
replicas: [replicas]
clients: [clients]
