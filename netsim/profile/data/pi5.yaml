# Costs in picoseconds. Ed25519 and SHA-256 throughput follow published figures for this core; what they
# do not give is the measured server scaled by the ratio of verification, 3.93; storage is assumed.
# Emulated until calibrated on the board itself.
schema: 1
name: pi5
doc: "Raspberry Pi 5 with crypto extension; verification is 130 to 200 us in the sources, the low end here"
origin: emulated
host: {cpu: "Cortex-A76 2.4 GHz", cores: 4, arch: arm64}
io:
  tcp: {send: [8954683, 471299, 628], recv: [6087613, 392749, 393]}
step: {base: 785498, timer: 392749}
disk: {fsync: 2000000000, per_record: 9818731}
wifi: {bus: 250000000}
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
assumed: [io, step, disk, ops.apply, ops.snapshot]
