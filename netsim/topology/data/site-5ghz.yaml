# A best case: 802.11ac, 80 MHz, one stream at the highest rate, without noise or neighbours.
# The access point's queue and its forwarding delay are assumed.
schema: 1
name: site-5ghz
doc: "Raspberry Pi 4 replicas and devices share one ideal 5 GHz Wi-Fi channel of 433 Mbit/s"
links:
  radio: {up: unlimited, down: unlimited, queue: 16777216}
channels:
  wifi: {rate: 433.3Mbit/s, preamble: 40us, neighbours: 0%}
places:
  - {name: site, link: radio, channel: wifi, profile: pi4}
  - {name: devices, link: radio, channel: wifi, profile: pi4}
within: {delay: {median: 10us}}
default: {delay: {median: 10us}}
replicas: [site]
clients: [devices]
