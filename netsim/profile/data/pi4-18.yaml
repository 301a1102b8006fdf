# Costs in picoseconds. This hardware was not measured: see sources, or run edgebft calibrate on it.
schema: 1
name: pi4-18
doc: "Raspberry Pi 4 at 1.8 GHz"
origin: emulated
host: {cpu: "Cortex-A72 1.8 GHz", cores: 4, arch: arm64}
io:
  tcp: {send: [21353474, 1123867, 1498], recv: [14516616, 936556, 937]}
tls: {per_byte: 6783}
step: {base: 1873112, timer: 936556}
disk: {fsync: 5800000000, per_record: 23413897, per_byte: 30764, slow: [[10000, 3400000000], [1000, 24800000000]]}
wifi: {bus: 100000000, delay: 2300000000}
ops:
  digest: {linear: [740698, 6452]}
  mac: {linear: [2298655, 0]}
  mac_verify: {linear: [2298655, 0]}
  sign: {linear: [100000000, 0]}
  verify: {linear: [310000000, 0]}
  app_verify: {linear: [310000000, 0]}
  apply: {linear: [4682779, 9366]}
  snapshot: {linear: [9365559, 9366]}
price: {month: 2.083, idle: 2.2, load: 5.4}
assumed: [io, tls, step, disk, ops]
sources:
  - {keys: [host], basis: published}
  - keys: [tls, ops.digest, ops.sign, ops.verify, ops.app_verify]
    basis: assumed
    note: "pi4, scaled by the clock rate"
  - keys: [wifi.bus]
    basis: published
    note: "between reports of 77 and 114 Mbit/s at 5 GHz (raspberrypi/linux issue 4390, The MagPi)"
  - {keys: [disk.fsync, disk.per_byte, disk.slow], basis: assumed, note: "the SD card of pi5"}
  - {keys: [price], basis: assumed, note: "as pi4"}
  - {keys: [ops.mac, ops.mac_verify], basis: assumed, note: "HMAC-SHA-256, from the cost of hashing"}
  - keys: [io, step, disk.per_record, ops.apply, ops.snapshot]
    basis: assumed
    note: "server times 9.37, the ratio of verification times"
  - keys: [wifi.delay]
    basis: published
    note: "fitted to pings of about 5 ms at 2.4 GHz (raspberrypi/linux issue 4370)"
