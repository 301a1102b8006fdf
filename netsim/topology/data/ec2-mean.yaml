# The averages of ec2.yaml without their tail, so that short runs do not depend on whether they meet a spike.
# The order of sites is that of the XFT paper for one fault.
#
# The rate is no property of the machines but what the paper's peaks have in common: requests alone, the
# primary sent 209 to 397 Mbit/s in its twelve cases (median 301).
schema: 1
name: ec2-mean
doc: "Four regions of the XFT paper with constant average delays; replicas send 300 Mbit/s (from its peaks); private links"
links:
  cloud: {up: 300Mbit/s, down: 1Gbit/s, queue: 268435456, usd_gb: 0.02}
places:
  - {name: ca, link: cloud}
  - {name: va, link: cloud}
  - {name: jp, link: cloud}
  - {name: eu, link: cloud}
within: {rtt: {median: 300us}}
paths:
  - {between: [ca, va], rtt: {median: 88ms}}
  - {between: [ca, jp], rtt: {median: 120ms}}
  - {between: [ca, eu], rtt: {median: 174ms}}
  - {between: [va, jp], rtt: {median: 179ms}}
  - {between: [va, eu], rtt: {median: 92ms}}
  - {between: [jp, eu], rtt: {median: 287ms}}
replicas: [ca, va, jp, eu]
clients: [ca]
