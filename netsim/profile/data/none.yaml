# Network-only model: work is free and takes no time. Every result says so.
schema: 1
name: none
doc: "Network-only model: work is free"
origin: none
host: {cpu: none, cores: 1, arch: none}
io:
  tcp: {send: [0, 0, 0], recv: [0, 0, 0]}
step: {base: 0, timer: 0}
disk: {fsync: 0, per_record: 0}
ops:
  digest: {linear: [0, 0]}
  mac: {linear: [0, 0]}
  mac_verify: {linear: [0, 0]}
  sign: {linear: [0, 0]}
  verify: {linear: [0, 0]}
  app_verify: {linear: [0, 0]}
  apply: {linear: [0, 0]}
  snapshot: {linear: [0, 0]}
sources:
  - {keys: [host, io, step, disk, ops], basis: assumed, note: "free by definition"}
