# Costs in picoseconds. This hardware was not measured: see sources, or run edgebft calibrate on it.
schema: 1
name: srv-ref
doc: "Cloud server of the published Go Ed25519 figures; hashing and storage assumed"
origin: emulated
host: {cpu: "Xeon 8375C 2.9 GHz", cores: 4, arch: amd64}
io:
  tcp: {send: [4160483, 218973, 292], recv: [2828399, 182477, 182]}
step: {base: 364955, timer: 182477}
disk: {fsync: 100000000, per_record: 4561934}
ops:
  digest: {linear: [103867, 625]}
  mac: {linear: [245619, 0]}
  mac_verify: {linear: [245619, 0]}
  sign: {linear: [25200000, 0]}
  verify: {linear: [60400000, 0]}
  app_verify: {linear: [60400000, 0]}
  apply: {linear: [912387, 1825]}
  snapshot: {linear: [1824773, 1825]}
# 5 W per core at work; what an idle one takes is not known. Whoever rents it does not pay for energy.
price: {month: 119.136, idle: 0, load: 20, energy: included}
assumed: [io, step, disk, ops.apply, ops.snapshot]
sources:
  - {keys: [ops.sign, ops.verify, ops.app_verify], basis: published, note: "Go's crypto/ed25519 on this CPU"}
  - {keys: [host, disk.fsync, ops.digest, price], basis: assumed}
  - {keys: [ops.mac, ops.mac_verify], basis: assumed, note: "HMAC-SHA-256, from the cost of hashing"}
  - keys: [io, step, disk.per_record, ops.apply, ops.snapshot]
    basis: assumed
    note: "server times 1.82, the ratio of verification times"
