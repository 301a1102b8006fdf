schema: 1
name: calibrated
doc: "Measured by edgebft calibrate, as real replicas: TLS between processes, AES-CMAC; doubtful calibration: CPU times varied by more than 25 %"
origin: measured
host:
  cpu: "AMD EPYC"
  cores: 2
  arch: "amd64"
  go: "1.26.8"
  os: "linux"
  load: "3.97 6.51 4.65 10/199 10766"
scale_permille: 1000
io: # [per flush, per message, per byte], picoseconds
  tcp: {send: [6764836, 40101, 578], recv: [12542075, 0, 578]}
wake: {work: 16254640, idle: 18776242, latency: 20072432, after: 0, slice: 3000000000, rested: {table: [[0, 0], [100, 75059492], [300, 108380244], [1000, 154120454], [3000, 189090749], [10000, 511677354]]}}
step: {base: 346393, timer: 1024180, client: 4586948}
disk: {fsync: 2299400000, per_record: 0}
ops:
  digest: {table: [[64, 138068], [256, 359458], [1024, 740127], [4096, 3287106], [16384, 10420636]]}
  mac: {linear: [87281, 0]}
  mac_verify: {linear: [95823, 0]}
  sign: {linear: [31397810, 0]}
  verify: {linear: [60838730, 0]}
  app_verify: {linear: [43770600, 0]}
  apply: {linear: [2752181, 634]}
  snapshot: {linear: [369072, 797]}
ed25519: {single: 16862298, batch: 31682808, batched: 12087792}
ledger: {apply: 122293, client: 12557156}
assumed: ["wake.slice", "ops.snapshot"]
measured: # [name, minimum, median, rounds], picoseconds
  - ["digest/64", 138068, 151502, 3]
  - ["digest/256", 359458, 394277, 3]
  - ["digest/1024", 740127, 742515, 3]
  - ["digest/4096", 3287106, 3999811, 3]
  - ["digest/16384", 10420636, 19482740, 3]
  - ["mac", 87281, 115427, 3]
  - ["mac_verify", 95823, 114764, 3]
  - ["sign", 31397810, 32981227, 3]
  - ["ed25519/single", 16862298, 18083154, 3]
  - ["verify", 60838730, 76571542, 3]
  - ["ed25519/4", 80033976, 80161390, 3]
  - ["ed25519/32", 418492170, 421422978, 3]
  - ["apply/64", 247033, 259165, 3]
  - ["apply/4096", 2803869, 2840144, 3]
  - ["snapshot/4096", 3633584, 4892570, 3]
  - ["snapshot/1048576", 836376833, 1439706333, 3]
  - ["send/64", 2248229, 2517374, 3]
  - ["send/16x64", 3404633, 6827027, 3]
  - ["exchange/64", 28347826, 28638680, 3]
  - ["exchange/16x64", 30209448, 30414173, 3]
  - ["exchange/262144", 634517241, 644517241, 3]
  - ["exchange/64 on 8", 171618181, 175927272, 3]
  - ["apart", 65610591, 65900311, 3]
  - ["apart, time", 91457090, 106045175, 3]
  - ["step", 346393, 364470, 3]
  - ["timer", 1024180, 1047751, 3]
  - ["fsync/1", 658311000, 2299400000, 3]
  - ["fsync/64", 832998666, 1754683666, 3]
  - ["exchange/64 after 100µs", 69801000, 76563000, 3]
  - ["exchange/64 after 300µs", 72607000, 82825000, 3]
  - ["exchange/64 after 1ms", 89497000, 91421000, 3]
  - ["exchange/64 after 3ms", 93786000, 97993000, 3]
  - ["exchange/64 after 10ms", 156543000, 158617000, 3]
  - ["request/Quorum, 1 client", 179734000, 179734000, 1]
  - ["request/PBFT, 1 client", 582474000, 582474000, 1]
  - ["request/PBFT, 256 clients", 23031000, 23031000, 1]
  - ["request/PBFT, 500 requests/s", 638682000, 638682000, 1]
  - ["request/PBFT, marketplace", 169011000, 169011000, 1]
