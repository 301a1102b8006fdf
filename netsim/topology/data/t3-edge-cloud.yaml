schema: 1
name: t3-edge-cloud
doc: "T3: three 5G sites and one cloud replica; between two sites the radio is crossed twice; private links"
links:
  radio: {up: 35Mbit/s, down: 100Mbit/s, queue: 16777216, usd_gb: 2}
  cloud: {up: 1Gbit/s, down: 1Gbit/s, queue: 268435456, usd_gb: 0.02}
places:
  - {name: north, link: radio, profile: pi5}
  - {name: east, link: radio, profile: pi5}
  - {name: south, link: radio, profile: pi5}
  - {name: cloud, link: cloud, profile: srv-ref}
within: {rtt: {median: 300us, p99: 1ms}}
default: {rtt: {median: 50ms, p99: 120ms}, loss_ppm: 2000, burst: 5} # assumed: two radio hops, whose tails seldom coincide
paths:
  - {between: [north, cloud], rtt: {median: 25ms, p99: 80ms}, loss_ppm: 1000, burst: 5}
  - {between: [east, cloud], rtt: {median: 25ms, p99: 80ms}, loss_ppm: 1000, burst: 5}
  - {between: [south, cloud], rtt: {median: 25ms, p99: 80ms}, loss_ppm: 1000, burst: 5}
replicas: [north, cloud, east, south] # three of them are two sites and the cloud
clients: [north, east, south]
