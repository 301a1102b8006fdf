schema: 1
name: calibrated
doc: "Measured by edgebft calibrate, as real replicas: TLS between processes, AES-CMAC"
origin: measured
host:
  cpu: "Intel(R) Xeon(R) Processor @ 2.00GHz"
  cores: 2
  arch: "amd64"
  go: "1.26.8"
  os: "linux"
  load: "14.51 15.09 11.07 9/199 22436"
scale_permille: 1000
io: # [per flush, per message, per byte], picoseconds
  tcp: {send: [27774080, 96279, 955], recv: [34223136, 0, 955]}
wake: {work: 174600, idle: 26609938, latency: 7263415, after: 0, slice: 3000000000, rested: {table: [[0, 0], [100, 644868199], [300, 3222256483], [1000, 4680954490], [3000, 10051246855], [10000, 10902250531]]}}
step: {base: 838516, timer: 1846889, client: 15817162}
disk: {fsync: 3353322998, per_record: 7990668}
ops:
  digest: {table: [[64, 1053616], [256, 4423624], [1024, 14752020], [4096, 31017221], [16384, 150156753]]}
  mac: {linear: [497615, 0]}
  mac_verify: {linear: [396123, 0]}
  sign: {linear: [157575970, 0]}
  verify: {linear: [355071452, 0]}
  app_verify: {linear: [180455651, 0]}
  apply: {linear: [11583899, 9501]}
  snapshot: {linear: [49346812, 13685]}
ed25519: {single: 72223896, batch: 103336943, batched: 77118708}
ledger: {apply: 920088, client: 125665635}
assumed: ["wake.slice", "ops.snapshot"]
measured: # [name, minimum, median, rounds], picoseconds
  - ["digest/64", 1053616, 1178497, 3]
  - ["digest/256", 4423624, 5518167, 3]
  - ["digest/1024", 14752020, 19453481, 3]
  - ["digest/4096", 31017221, 62650571, 3]
  - ["digest/16384", 150156753, 191707432, 3]
  - ["mac", 497615, 516640, 3]
  - ["mac_verify", 396123, 482655, 3]
  - ["sign", 157575970, 205108262, 3]
  - ["ed25519/single", 72223896, 123547606, 3]
  - ["verify", 355071452, 422590962, 3]
  - ["ed25519/4", 411811775, 566024975, 3]
  - ["ed25519/32", 2571135600, 3499961000, 3]
  - ["apply/64", 2222214, 3125768, 3]
  - ["apply/4096", 40533942, 53602778, 3]
  - ["snapshot/4096", 105400572, 112406958, 3]
  - ["snapshot/1048576", 14399299000, 23929494000, 3]
  - ["send/64", 2942905, 3975851, 3]
  - ["send/16x64", 5303898, 11813842, 3]
  - ["exchange/64", 41528625, 43358778, 3]
  - ["exchange/16x64", 40745173, 46218146, 3]
  - ["exchange/262144", 1043166666, 1188750000, 3]
  - ["exchange/64 on 8", 212868852, 277475409, 3]
  - ["apart", 92994011, 94748502, 3]
  - ["apart, time", 79623333, 109275333, 3]
  - ["step", 838516, 945615, 3]
  - ["timer", 1846889, 2884289, 3]
  - ["fsync/1", 2672330000, 3361313666, 3]
  - ["fsync/64", 2245668000, 3864725750, 3]
  - ["exchange/64 after 100µs", 101488000, 108969000, 3]
  - ["exchange/64 after 300µs", 143074000, 153481000, 3]
  - ["exchange/64 after 1ms", 176712000, 178673000, 3]
  - ["exchange/64 after 3ms", 257368000, 271419000, 3]
  - ["exchange/64 after 10ms", 283389000, 286116000, 3]
  - ["request/Quorum, 1 client", 381490000, 381490000, 1]
  - ["request/PBFT, 1 client", 1481850000, 1481850000, 1]
  - ["request/PBFT, 256 clients", 98241999, 98241999, 1]
  - ["request/PBFT, 500 requests/s", 648970000, 648970000, 1]
  - ["request/PBFT, marketplace", 1164136000, 1164136000, 1]
