# Costs in picoseconds. This hardware was not measured: see sources, or run edgebft calibrate on it.
schema: 1
name: jetson-nano
doc: "Jetson Nano"
origin: emulated
host: {cpu: "Cortex-A57 1.43 GHz", cores: 4, arch: arm64}
io:
  tcp: {send: [27552870, 1450151, 1934], recv: [18731118, 1208459, 1208]}
tls: {per_byte: 1889}
step: {base: 2416918, timer: 1208459}
disk: {fsync: 5800000000, per_record: 30211480, per_byte: 30764, slow: [[10000, 3400000000], [1000, 24800000000]]}
wifi: {delay: 2300000000}
ops:
  digest: {linear: [526187, 1613]}
  mac: {linear: [818244, 0]}
  mac_verify: {linear: [818244, 0]}
  sign: {linear: [130000000, 0]}
  verify: {linear: [400000000, 0]}
  app_verify: {linear: [400000000, 0]}
  apply: {linear: [6042296, 12085]}
  snapshot: {linear: [12084592, 12085]}
price: {month: 4.139, idle: 1.9, load: 10}
assumed: [io, tls, step, disk, ops]
sources:
  - {keys: [host], basis: published}
  - {keys: [tls], basis: assumed, note: "pi5, scaled by the ratio of verification times"}
  - {keys: [disk.fsync, disk.per_byte, disk.slow], basis: assumed, note: "the SD card of pi5"}
  - {keys: [ops.sign, ops.verify, ops.app_verify], basis: assumed, note: "scaled from the Cortex-A72"}
  - {keys: [ops.digest, price], basis: assumed}
  - {keys: [ops.mac, ops.mac_verify], basis: assumed, note: "HMAC-SHA-256, from the cost of hashing"}
  - keys: [io, step, disk.per_record, ops.apply, ops.snapshot]
    basis: assumed
    note: "server times 12.08, the ratio of verification times"
  - {keys: [wifi.delay], basis: assumed, note: "the radio of pi4"}
