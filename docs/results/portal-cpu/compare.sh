#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Runs scenario.yaml on real processes, and simulates it with all nodes on one host like this machine.
# Prints the real goodput, median latency and p99 latency, each with the simulator's error in percent.
# The first argument is a profile from edgebft calibrate --real; the others are flags of edgebft sim. Needs jq.
set -eu -o pipefail
profile=$(realpath "$1")
shift
run=(edgebft sim "$(dirname "$0")/scenario.yaml" --topology lan --json -q "$@")
simulated=$("${run[@]}" --costs "$profile" --set placement=shared --set cores="$(nproc)")
real=$("${run[@]}" --mode local)
jq -rs 'map([.goodput_tps, .latency_ms.p50, .latency_ms.p99]) | transpose
	| map("\(.[1] * 10 | round / 10) \(100 * (.[0] / .[1] - 1) | round)") | join("\t")' <<<"$simulated$real"
