# Costs in picoseconds. This hardware was not measured: see sources, or run edgebft calibrate on it.
schema: 1
name: pi5
doc: "Raspberry Pi 5 with crypto extension; verification is 130 to 200 us in the sources, the low end here"
origin: emulated
host: {cpu: "Cortex-A76 2.4 GHz", cores: 4, arch: arm64}
io:
  tcp: {send: [8954683, 471299, 628], recv: [6087613, 392749, 393]}
tls: {per_byte: 614}
step: {base: 785498, timer: 392749}
disk: {fsync: 5800000000, per_record: 9818731, per_byte: 30764, slow: [[10000, 3400000000], [1000, 24800000000]]}
wifi: {bus: 250000000, delay: 2300000000}
ops:
  digest: {linear: [199001, 962]}
  mac: {linear: [405880, 0]}
  mac_verify: {linear: [405880, 0]}
  sign: {linear: [45000000, 0]}
  verify: {linear: [130000000, 0]}
  app_verify: {linear: [130000000, 0]}
  apply: {linear: [1963746, 3927]}
  snapshot: {linear: [3927492, 3927]}
price: {month: 3.056, idle: 3, load: 9.4}
assumed: [io, step, disk.per_record, ops]
sources:
  - {keys: [host], basis: published}
  - {keys: [tls], basis: published, note: "AES-GCM in Go 1.24 at 1,629 MB/s (gocryptfs issue 1002)"}
  - {keys: [wifi.bus], basis: published, note: "226 to 262 Mbit/s as a 5 GHz access point (PlanktoScope pull request 865)"}
  - keys: [disk.fsync, disk.per_byte]
    basis: published
    note: "SanDisk Ultra SD card: 166 synced 4 kB writes/s, 31 MiB/s (Qiita article d4f067301c686d91466f)"
  - keys: [disk.slow]
    basis: published
    note: "same report: a sync takes 4.2 ms on average, 7.6 ms at p99 and 29 ms at p99.9"
  - keys: [ops.digest, ops.sign, ops.verify, ops.app_verify]
    basis: assumed
    note: "from published cycle counts of C libraries on the related Neoverse N1"
  - {keys: [price.idle], basis: published, note: "low end of the reported range"}
  - {keys: [price.month, price.load], basis: assumed, note: "$110 over three years; 1.6 W per busy core"}
  - {keys: [ops.mac, ops.mac_verify], basis: assumed, note: "HMAC-SHA-256, from the cost of hashing"}
  - keys: [io, step, disk.per_record, ops.apply, ops.snapshot]
    basis: assumed
    note: "server times 3.93, the ratio of verification times"
  - {keys: [wifi.delay], basis: assumed, note: "the radio of pi4"}
