schema: 1
name: t1-site
doc: "T1: an edge site on good Wi-Fi, its devices on busy Wi-Fi; private links"
links:
  station: {up: 50Mbit/s, down: 100Mbit/s, queue: 16777216}
  device: {up: 10Mbit/s, down: 20Mbit/s, queue: 16777216}
places:
  - {name: site, link: station, profile: pi4}
  - {name: devices, link: device, profile: pi4}
within: {rtt: {median: 5ms, p99: 90ms}, loss_ppm: 1000, burst: 5}
paths:
  - {between: [devices, devices], rtt: {median: 20ms, p99: 300ms}, loss_ppm: 10000, burst: 5}
  - {between: [site, devices], rtt: {median: 20ms, p99: 300ms}, loss_ppm: 10000, burst: 5}
replicas: [site]
clients: [devices]
