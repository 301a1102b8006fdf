protocol: chain
f: 1
portals: 1
devices: 512
radios: 32
workload: {app: market}
window: {warmup: 2s, measure: 6s}
checks: {linearizability: false}
