# 837 ms were measured; p99 8 to 10 s, the middle here; the rate is the upper end of 0.26 to 20 kbit/s.
schema: 1
name: nb-iot
doc: "NB-IoT: RTT 850 ms, p99 9 s, 2 % loss in bursts, 20 kbit/s; private links"
links:
  access: {up: 20kbit/s, down: 20kbit/s, queue: 1048576, usd_gb: 500}
places:
  - {name: site, link: access}
within: {rtt: {median: 850ms, p99: 9s}, loss_ppm: 20000, burst: 5}
replicas: [site]
clients: [site]
