# Costs in picoseconds. This hardware was not measured: see sources, or run edgebft calibrate on it.
schema: 1
name: pi4
doc: "Raspberry Pi 4 at 1.5 GHz, no crypto extension, SD card"
origin: emulated
host: {cpu: "Cortex-A72 1.5 GHz", cores: 4, arch: arm64}
io:
  tcp: {send: [25486405, 1341390, 1789], recv: [17326284, 1117825, 1118]}
tls: {per_byte: 8139}
step: {base: 2235650, timer: 1117825}
disk: {fsync: 5800000000, per_record: 27945619, per_byte: 30764, slow: [[10000, 3400000000], [1000, 24800000000]]}
wifi: {bus: 100000000, delay: 2300000000}
ops:
  digest: {linear: [887363, 7752]}
  mac: {linear: [2760076, 0]}
  mac_verify: {linear: [2760076, 0]}
  sign: {linear: [120000000, 0]}
  verify: {linear: [370000000, 0]}
  app_verify: {linear: [370000000, 0]}
  apply: {linear: [5589124, 11178]}
  snapshot: {linear: [11178248, 11178]}
price: {month: 2.083, idle: 2.2, load: 5.4}
assumed: [io, step, disk, ops]
sources:
  - {keys: [host], basis: published}
  - {keys: [tls], basis: published, note: "XChaCha20-Poly1305 in Go 1.15 at 123 MB/s (gocryptfs issue 531)"}
  - keys: [wifi.bus]
    basis: published
    note: "between reports of 77 and 114 Mbit/s at 5 GHz (raspberrypi/linux issue 4390, The MagPi)"
  - {keys: [disk.fsync, disk.per_byte, disk.slow], basis: assumed, note: "the SD card of pi5"}
  - keys: [ops.digest]
    basis: assumed
    note: "129 MB/s, from cycle counts of a C library; portable Go is probably slower"
  - keys: [ops.sign, ops.verify, ops.app_verify]
    basis: assumed
    note: "scaled from published Go curve arithmetic; verification may take 283 to 920 us"
  - {keys: [price.idle, price.load], basis: published, note: "low end of the reported ranges"}
  - {keys: [price.month], basis: assumed, note: "$75 over three years"}
  - {keys: [ops.mac, ops.mac_verify], basis: assumed, note: "HMAC-SHA-256, from the cost of hashing"}
  - keys: [io, step, disk.per_record, ops.apply, ops.snapshot]
    basis: assumed
    note: "server times 11.18, the ratio of verification times"
  - keys: [wifi.delay]
    basis: published
    note: "fitted to pings of about 5 ms at 2.4 GHz (raspberrypi/linux issue 4370)"
