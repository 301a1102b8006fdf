# Costs in picoseconds. Cryptography and sockets were measured; a MAC is HMAC-SHA-256 with
# reused state over a digest and its domain, about 100 bytes.
schema: 1
name: server
doc: "The measured reference: SHA-256, HMAC-SHA-256, Ed25519 of the Go standard library, sockets over loopback TCP"
origin: measured
host: {cpu: "AMD EPYC, Zen 5 class", cores: 2, arch: amd64, go: "1.26.8"}
io:
  tcp: {send: [2280000, 120000, 160], recv: [1550000, 100000, 100]}
  udp: {send: [3660000, 0, 0], recv: [1660000, 0, 16]}
step: {base: 200000, timer: 100000}
disk: {fsync: 68000000, per_record: 2500000}
ops:
  digest: {linear: [65000, 460]}
  mac: {linear: [172000, 0]}
  mac_verify: {linear: [172000, 0]}
  sign: {linear: [13900000, 0]}
  verify: {linear: [33100000, 0]}
  app_verify: {linear: [33100000, 0]}
  apply: {linear: [500000, 1000]}
  snapshot: {linear: [1000000, 1000]}
price: {month: 59.568}
assumed: [step, ops.apply, ops.snapshot]
sources:
  - {keys: [host, io, disk, ops], basis: measured, note: "on a shared virtual machine, without TLS"}
  - {keys: [step, ops.apply, ops.snapshot, price], basis: assumed}
