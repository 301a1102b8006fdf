# Four Raspberry Pi 4 and 1,000 devices with their own radios, all on one 2.4 GHz channel.
name: factory
nodes: 4
topology: site-2.4ghz
devices: 1000
interval: 10s
faults: byzantine
survive: 1
latency: 1s
