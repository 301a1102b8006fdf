# Costs in picoseconds. This hardware was not measured: see sources, or run edgebft calibrate on it.
schema: 1
name: gw-x86
doc: "x86 gateway, Goldmont class"
origin: emulated
host: {cpu: "Goldmont class 2.2 GHz", cores: 4, arch: amd64}
io:
  tcp: {send: [14465257, 761329, 1015], recv: [9833837, 634441, 634]}
step: {base: 1268882, timer: 634441}
disk: {fsync: 500000000, per_record: 15861027}
wifi: {delay: 2300000000}
ops:
  digest: {linear: [293165, 1111]}
  mac: {linear: [514166, 0]}
  mac_verify: {linear: [514166, 0]}
  sign: {linear: [65000000, 0]}
  verify: {linear: [210000000, 0]}
  app_verify: {linear: [210000000, 0]}
  apply: {linear: [3172205, 6344]}
  snapshot: {linear: [6344411, 6344]}
price: {month: 6.944, idle: 5, load: 15}
assumed: [io, step, disk, ops.apply, ops.snapshot]
sources:
  - {keys: [host], basis: assumed}
  - keys: [ops.sign, ops.verify, ops.app_verify]
    basis: assumed
    note: "estimated for Go from published cycle counts of C libraries"
  - {keys: [disk.fsync, ops.digest, price], basis: assumed}
  - {keys: [ops.mac, ops.mac_verify], basis: assumed, note: "HMAC-SHA-256, from the cost of hashing"}
  - keys: [io, step, disk.per_record, ops.apply, ops.snapshot]
    basis: assumed
    note: "server times 6.34, the ratio of verification times"
  - {keys: [wifi.delay], basis: assumed, note: "the radio of pi4"}
