# Averages of 2017 between cloud regions, taken as medians; p99 is 1.2 times the median (assumed).
schema: 1
name: t5-xft
doc: "T5: three replicas of a 2f+1 protocol in Frankfurt, Ireland and Virginia; private links"
links:
  cloud: {up: 1Gbit/s, down: 1Gbit/s, queue: 268435456, usd_gb: 0.02}
places:
  - {name: frankfurt, link: cloud, profile: srv-ref}
  - {name: ireland, link: cloud, profile: srv-ref}
  - {name: virginia, link: cloud, profile: srv-ref}
within: {rtt: {median: 300us, p99: 1ms}}
paths:
  - {between: [virginia, ireland], rtt: {median: 80500us, p99: 96600us}, loss_ppm: 500}
  - {between: [virginia, frankfurt], rtt: {median: 88000us, p99: 105600us}, loss_ppm: 500} # assumed
  - {between: [ireland, frankfurt], rtt: {median: 19600us, p99: 23520us}, loss_ppm: 500}
replicas: [frankfurt, ireland, virginia]
clients: [frankfurt]
