protocol: quorum
f: 1
topology: ./topology.yaml
clients: 128
client_hosts: 8
portal: {place: own}
workload: {app: registrations}
window: {warmup: 3s, measure: 12s}
