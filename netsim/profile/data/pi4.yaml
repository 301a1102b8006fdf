# Costs in picoseconds. Ed25519 and SHA-256 throughput follow published figures for this core; what they
# do not give is the measured server scaled by the ratio of verification, 11.18; storage is assumed.
# Emulated until calibrated on the board itself.
schema: 1
name: pi4
doc: "Raspberry Pi 4 at 1.5 GHz, no crypto extension, SD card"
origin: emulated
host: {cpu: "Cortex-A72 1.5 GHz", cores: 4, arch: arm64}
io:
  tcp: {send: [25486405, 1341390, 1789], recv: [17326284, 1117825, 1118]}
step: {base: 2235650, timer: 1117825}
disk: {fsync: 5000000000, per_record: 27945619}
wifi: {bus: 100000000}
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
assumed: [io, step, disk, ops.apply, ops.snapshot]
