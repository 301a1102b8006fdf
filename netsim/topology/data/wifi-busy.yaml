# Published p99 is 100 to 500 ms; the middle here.
schema: 1
name: wifi-busy
doc: "Busy Wi-Fi: RTT 20 ms, p99 300 ms, 1 % loss in bursts, 10/20 Mbit/s; private links"
links:
  access: {up: 10Mbit/s, down: 20Mbit/s, queue: 16777216}
places:
  - {name: site, link: access}
within: {rtt: {median: 20ms, p99: 300ms}, loss_ppm: 10000, burst: 5}
replicas: [site]
clients: [site]
