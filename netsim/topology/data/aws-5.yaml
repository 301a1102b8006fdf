# Where the authors of Narwhal, Jolteon and Bullshark measured, on machines with 10 Gbit/s. A delay is half of a measured round trip.
schema: 1
name: aws-5
doc: "Five regions of the papers on Jolteon and Bullshark with constant delays; 10 Gbit/s; private links"
links:
  cloud: {up: 10Gbit/s, down: 10Gbit/s, queue: 268435456, usd_gb: 0.02}
places:
  - {name: us-east-1, link: cloud}
  - {name: eu-north-1, link: cloud}
  - {name: ap-southeast-2, link: cloud}
  - {name: us-west-1, link: cloud}
  - {name: ap-northeast-1, link: cloud}
within: {rtt: {median: 300us}}
paths:
  - {between: [us-east-1, eu-north-1], delay: {median: 57ms}}
  - {between: [us-east-1, ap-southeast-2], delay: {median: 100ms}}
  - {between: [us-east-1, us-west-1], delay: {median: 31ms}}
  - {between: [us-east-1, ap-northeast-1], delay: {median: 74ms}}
  - {between: [eu-north-1, ap-southeast-2], delay: {median: 149ms}}
  - {between: [eu-north-1, us-west-1], delay: {median: 88ms}}
  - {between: [eu-north-1, ap-northeast-1], delay: {median: 121ms}}
  - {between: [ap-southeast-2, us-west-1], delay: {median: 70ms}}
  - {between: [ap-southeast-2, ap-northeast-1], delay: {median: 54ms}}
  - {between: [us-west-1, ap-northeast-1], delay: {median: 54ms}}
replicas: [us-east-1, eu-north-1, ap-southeast-2, us-west-1, ap-northeast-1]
clients: [us-east-1, eu-north-1, ap-southeast-2, us-west-1, ap-northeast-1]
