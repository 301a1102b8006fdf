# Round trips between EC2 regions as published with XPaxos (2016): California, Virginia, Tokyo, Ireland,
# Sydney, Sao Paulo. Medians are set so that the mean of a round trip is the published average. Clients are
# with the initial primary. Outages beyond the 99.99 % are faults, not jitter.
schema: 1
name: ec2
doc: "Six EC2 regions of the XFT paper: pings of three months, published 2016, with their 99.99 % tail; private links"
links:
  cloud: {up: 1Gbit/s, down: 1Gbit/s, queue: 268435456, usd_gb: 0.02}
places:
  - {name: ca, link: cloud}
  - {name: va, link: cloud}
  - {name: jp, link: cloud}
  - {name: eu, link: cloud}
  - {name: au, link: cloud}
  - {name: br, link: cloud}
within: {rtt: {median: 300us, p99: 1ms}}
paths: # average and 99.99 % of the published round trips in the comments
  - {between: [va, ca], rtt: {median: 85847us, p99: 103017us}, spike: 1009ms} # 88, 1097
  - {between: [va, eu], rtt: {median: 89808us, p99: 107769us}, spike: 1020ms} # 92, 1112
  - {between: [va, jp], rtt: {median: 176307us, p99: 211569us}, spike: 1047ms} # 179, 1226
  - {between: [va, au], rtt: {median: 264746us, p99: 317695us}, spike: 1104ms} # 268, 1372
  - {between: [va, br], rtt: {median: 143445us, p99: 172134us}, spike: 1068ms} # 146, 1214
  - {between: [ca, eu], rtt: {median: 171396us, p99: 205675us}, spike: 1010ms} # 174, 1184
  - {between: [ca, jp], rtt: {median: 117673us, p99: 141208us}, spike: 1013ms} # 120, 1133
  - {between: [ca, au], rtt: {median: 183311us, p99: 219973us}, spike: 1023ms} # 186, 1209
  - {between: [ca, br], rtt: {median: 204164us, p99: 244997us}, spike: 1045ms} # 207, 1252
  - {between: [eu, jp], rtt: {median: 283783us, p99: 340539us}, spike: 1023ms} # 287, 1310
  - {between: [eu, au], rtt: {median: 338478us, p99: 406174us}, spike: 1033ms} # 342, 1375
  - {between: [eu, br], rtt: {median: 230063us, p99: 276076us}, spike: 1024ms} # 233, 1257
  - {between: [jp, au], rtt: {median: 134586us, p99: 161503us}, spike: 1012ms} # 137, 1149
  - {between: [jp, br], rtt: {median: 388413us, p99: 466096us}, spike: 2102ms} # 394, 2496
  - {between: [au, br], rtt: {median: 388097us, p99: 465717us}, spike: 1104ms} # 392, 1496
replicas: [ca, va, jp, eu, au, br]
clients: [ca]
