# Costs in picoseconds. Ed25519 and SHA-256 throughput follow published figures for this core; what they
# do not give is the measured server scaled by the ratio of verification, 9.37; storage is assumed.
# Emulated until calibrated on the board itself.
schema: 1
name: pi4-18
doc: "Raspberry Pi 4 at 1.8 GHz"
origin: emulated
host: {cpu: "Cortex-A72 1.8 GHz", cores: 4, arch: arm64}
io:
  tcp: {send: [21353474, 1123867, 1498], recv: [14516616, 936556, 937]}
step: {base: 1873112, timer: 936556}
disk: {fsync: 5000000000, per_record: 23413897}
wifi: {bus: 100000000}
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
assumed: [io, step, disk, ops.apply, ops.snapshot]
