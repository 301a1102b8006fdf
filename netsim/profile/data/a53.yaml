# Costs in picoseconds. This hardware was not measured: see sources, or run edgebft calibrate on it.
schema: 1
name: a53
doc: "Small board with Cortex-A53 cores"
origin: emulated
host: {cpu: "Cortex-A53 1.2 GHz", cores: 4, arch: arm64}
io:
  tcp: {send: [41329305, 2175227, 2900], recv: [28096677, 1812689, 1813]}
tls: {per_byte: 13198}
step: {base: 3625378, timer: 1812689}
disk: {fsync: 10000000000, per_record: 45317221, per_byte: 30764, slow: [[10000, 3400000000], [1000, 24800000000]]}
wifi: {delay: 2300000000}
ops:
  digest: {linear: [1465610, 12987]}
  mac: {linear: [4609016, 0]}
  mac_verify: {linear: [4609016, 0]}
  sign: {linear: [210000000, 0]}
  verify: {linear: [600000000, 0]}
  app_verify: {linear: [600000000, 0]}
  apply: {linear: [9063444, 18127]}
  snapshot: {linear: [18126888, 18127]}
price: {month: 1.25, idle: 1, load: 3}
assumed: [io, tls, step, disk, ops]
sources:
  - {keys: [host], basis: published}
  - {keys: [tls], basis: assumed, note: "pi4, scaled by the ratio of verification times"}
  - {keys: [disk.fsync], basis: assumed}
  - {keys: [disk.per_byte, disk.slow], basis: assumed, note: "the SD card of pi5"}
  - keys: [ops.digest]
    basis: assumed
    note: "77 MB/s, from cycle counts of a C library; portable Go is probably slower"
  - keys: [ops.sign, ops.verify, ops.app_verify]
    basis: assumed
    note: "estimated for Go from published cycle counts of C libraries"
  - {keys: [price], basis: assumed}
  - {keys: [ops.mac, ops.mac_verify], basis: assumed, note: "HMAC-SHA-256, from the cost of hashing"}
  - keys: [io, step, disk.per_record, ops.apply, ops.snapshot]
    basis: assumed
    note: "server times 18.13, the ratio of verification times"
  - {keys: [wifi.delay], basis: assumed, note: "the radio of pi4"}
