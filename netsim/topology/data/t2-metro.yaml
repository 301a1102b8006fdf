schema: 1
name: t2-metro
doc: "T2: a city operator's gateways on fibre, clients behind 4G and LTE-M; private links"
links:
  fibre: {up: 1Gbit/s, down: 1Gbit/s, queue: 268435456, usd_gb: 0.01}
  lte: {up: 12Mbit/s, down: 35Mbit/s, queue: 16777216, usd_gb: 2}
  lpwa: {up: 600kbit/s, down: 600kbit/s, queue: 4194304, usd_gb: 500}
places:
  - {name: gateway, link: fibre, profile: gw-x86}
  - {name: phones, link: lte, profile: pi4}
  - {name: meters, link: lpwa, profile: a53}
within: {rtt: {median: 2ms, p99: 5ms}}
paths:
  - {between: [gateway, phones], rtt: {median: 45ms, p99: 150ms}, loss_ppm: 5000, burst: 5}
  - {between: [gateway, meters], rtt: {median: 120ms, p99: 500ms}, loss_ppm: 10000, burst: 5}
  - {between: [phones, phones], rtt: {median: 45ms, p99: 150ms}, loss_ppm: 5000, burst: 5}
  - {between: [meters, meters], rtt: {median: 120ms, p99: 500ms}, loss_ppm: 10000, burst: 5}
  - {between: [phones, meters], rtt: {median: 120ms, p99: 500ms}, loss_ppm: 10000, burst: 5}
replicas: [gateway]
clients: [phones, meters]
