# Costs in picoseconds. This hardware was not measured: see sources, or run edgebft calibrate on it.
schema: 1
name: jetson-orin
doc: "Jetson Orin Nano"
origin: emulated
host: {cpu: "Cortex-A78AE 1.5 GHz", cores: 6, arch: arm64}
io:
  tcp: {send: [12398792, 652568, 870], recv: [8429003, 543807, 544]}
step: {base: 1087613, timer: 543807}
disk: {fsync: 1000000000, per_record: 13595166}
wifi: {delay: 2300000000}
ops:
  digest: {linear: [288794, 1538]}
  mac: {linear: [628259, 0]}
  mac_verify: {linear: [628259, 0]}
  sign: {linear: [60000000, 0]}
  verify: {linear: [180000000, 0]}
  app_verify: {linear: [180000000, 0]}
  apply: {linear: [2719033, 5438]}
  snapshot: {linear: [5438066, 5438]}
price: {month: 6.917, idle: 7, load: 25}
assumed: [io, step, disk, ops.apply, ops.snapshot]
sources:
  - {keys: [host], basis: published}
  - {keys: [price.idle, price.load], basis: published, note: "lowest and highest power mode"}
  - {keys: [disk.fsync, ops.digest, ops.sign, ops.verify, ops.app_verify, price.month], basis: assumed}
  - {keys: [ops.mac, ops.mac_verify], basis: assumed, note: "HMAC-SHA-256, from the cost of hashing"}
  - keys: [io, step, disk.per_record, ops.apply, ops.snapshot]
    basis: assumed
    note: "server times 5.44, the ratio of verification times"
  - {keys: [wifi.delay], basis: assumed, note: "the radio of pi4"}
