# ec2-mean with the sites of the XFT paper for two faults, in its order. It has no delays of Oregon and
# Singapore: those are from wan.yaml, or assumed.
schema: 1
name: ec2-mean-7
doc: "The same with seven regions, in the order for two faults; delays of Oregon and Singapore are assumed; private links"
links:
  cloud: {up: 300Mbit/s, down: 1Gbit/s, queue: 268435456, usd_gb: 0.02}
places:
  - {name: ca, link: cloud}
  - {name: or, link: cloud}
  - {name: va, link: cloud}
  - {name: jp, link: cloud}
  - {name: eu, link: cloud}
  - {name: au, link: cloud}
  - {name: sg, link: cloud}
within: {rtt: {median: 300us}}
paths:
  - {between: [ca, or], rtt: {median: 20ms}} # assumed
  - {between: [ca, va], rtt: {median: 88ms}}
  - {between: [ca, jp], rtt: {median: 120ms}}
  - {between: [ca, eu], rtt: {median: 174ms}}
  - {between: [ca, au], rtt: {median: 186ms}}
  - {between: [ca, sg], rtt: {median: 180ms}} # assumed
  - {between: [or, va], rtt: {median: 87ms}} # of 2017
  - {between: [or, jp], rtt: {median: 97ms}} # assumed
  - {between: [or, eu], rtt: {median: 137ms}} # of 2017
  - {between: [or, au], rtt: {median: 162ms}} # assumed
  - {between: [or, sg], rtt: {median: 165ms}} # assumed
  - {between: [va, jp], rtt: {median: 179ms}}
  - {between: [va, eu], rtt: {median: 92ms}}
  - {between: [va, au], rtt: {median: 268ms}}
  - {between: [va, sg], rtt: {median: 240ms}} # assumed
  - {between: [jp, eu], rtt: {median: 287ms}}
  - {between: [jp, au], rtt: {median: 137ms}}
  - {between: [jp, sg], rtt: {median: 75ms}} # assumed
  - {between: [eu, au], rtt: {median: 342ms}}
  - {between: [eu, sg], rtt: {median: 320ms}} # assumed; Frankfurt to Singapore was 326 in 2017
  - {between: [au, sg], rtt: {median: 175ms}} # assumed
replicas: [ca, or, va, jp, eu, au, sg]
clients: [ca]
