# Averages of 2017 between cloud regions, taken as medians; p99 is 1.2 times the median (assumed).
schema: 1
name: t4-geo
doc: "T4: wide-area replicas in Virginia, Ireland, Oregon, Tokyo, then Frankfurt, Sydney, Sao Paulo; private links"
links:
  cloud: {up: 1Gbit/s, down: 1Gbit/s, queue: 268435456, usd_gb: 0.02}
places:
  - {name: virginia, link: cloud, profile: srv-ref}
  - {name: ireland, link: cloud, profile: srv-ref}
  - {name: oregon, link: cloud, profile: srv-ref}
  - {name: tokyo, link: cloud, profile: srv-ref}
  - {name: frankfurt, link: cloud, profile: srv-ref}
  - {name: sydney, link: cloud, profile: srv-ref}
  - {name: sao-paulo, link: cloud, profile: srv-ref}
within: {rtt: {median: 300us, p99: 1ms}}
paths:
  - {between: [virginia, oregon], rtt: {median: 87000us, p99: 104400us}, loss_ppm: 500}
  - {between: [virginia, ireland], rtt: {median: 80500us, p99: 96600us}, loss_ppm: 500}
  - {between: [virginia, frankfurt], rtt: {median: 88000us, p99: 105600us}, loss_ppm: 500} # assumed
  - {between: [virginia, tokyo], rtt: {median: 145000us, p99: 174000us}, loss_ppm: 500}
  - {between: [virginia, sydney], rtt: {median: 230000us, p99: 276000us}, loss_ppm: 500} # assumed
  - {between: [virginia, sao-paulo], rtt: {median: 120000us, p99: 144000us}, loss_ppm: 500}
  - {between: [oregon, ireland], rtt: {median: 137000us, p99: 164400us}, loss_ppm: 500}
  - {between: [oregon, frankfurt], rtt: {median: 160000us, p99: 192000us}, loss_ppm: 500} # assumed
  - {between: [oregon, tokyo], rtt: {median: 97000us, p99: 116400us}, loss_ppm: 500} # assumed
  - {between: [oregon, sydney], rtt: {median: 162000us, p99: 194400us}, loss_ppm: 500} # assumed
  - {between: [oregon, sao-paulo], rtt: {median: 182000us, p99: 218400us}, loss_ppm: 500} # assumed
  - {between: [ireland, frankfurt], rtt: {median: 19600us, p99: 23520us}, loss_ppm: 500}
  - {between: [ireland, tokyo], rtt: {median: 212000us, p99: 254400us}, loss_ppm: 500}
  - {between: [ireland, sydney], rtt: {median: 310000us, p99: 372000us}, loss_ppm: 500}
  - {between: [ireland, sao-paulo], rtt: {median: 185000us, p99: 222000us}, loss_ppm: 500} # assumed
  - {between: [frankfurt, tokyo], rtt: {median: 240000us, p99: 288000us}, loss_ppm: 500} # assumed
  - {between: [frankfurt, sydney], rtt: {median: 325000us, p99: 390000us}, loss_ppm: 500} # assumed
  - {between: [frankfurt, sao-paulo], rtt: {median: 205000us, p99: 246000us}, loss_ppm: 500} # assumed
  - {between: [tokyo, sydney], rtt: {median: 104000us, p99: 124800us}, loss_ppm: 500}
  - {between: [tokyo, sao-paulo], rtt: {median: 265000us, p99: 318000us}, loss_ppm: 500} # assumed
  - {between: [sydney, sao-paulo], rtt: {median: 320000us, p99: 384000us}, loss_ppm: 500} # assumed
replicas: [virginia, ireland, oregon, tokyo, frankfurt, sydney, sao-paulo]
clients: [virginia]
