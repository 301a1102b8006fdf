#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Runs scenario.yaml in the simulator, and on real processes whose loopback interface Linux shapes like topology.yaml.
# Prints the real goodput, median latency and bytes per transaction, each with the simulator's error in percent.
# The arguments are flags of edgebft sim. Needs edgebft, jq and iproute2, and root for the network namespace.
set -eu -o pipefail
run=(edgebft sim "$(dirname "$0")/scenario.yaml" --json -q "$@")
simulated=$("${run[@]}")
mapfile -t derived < <(jq -r '.derived | to_entries[] | "--set=\(.key)=\(.value)"' <<<"$simulated")
real=$(unshare -n sh -ec '
	ip link set lo up mtu 1500 gso_max_segs 1
	tc qdisc add dev lo root tbf rate 4mbit burst 1600 latency 100ms
	exec "$@"' - "${run[@]}" "${derived[@]}" --mode local --topology lan)
jq -rs 'map([.goodput_tps, .latency_ms.p50, .cost.bytes_per_req]) | transpose
	| map("\(.[1] | round) \(100 * (.[0] / .[1] - 1) | round)") | join("\t")' <<<"$simulated$real"
