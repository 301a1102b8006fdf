// SPDX-License-Identifier: Apache-2.0

// Command rbftsearch searches for the strongest slowdown that RBFT's Byzantine primary can cause in the simulator
// without triggering an instance change. Its arguments select cases by name; the default is all cases.
// docs/results/stability.md#undetected-attacks-on-rbft describes the method and the results.
package main

import (
	"fmt"
	"os"
	"slices"
	"time"
)

// benchmark is a scenario that saturates RBFT with default options.
type benchmark struct {
	name     string
	scenario string
	// byzantineReplicas lists the primary of RBFT's master instance, and the replicas that collude with that primary.
	byzantineReplicas string
	// window is the length of the measured window in a probe run. It must span several latency windows of RBFT's monitor.
	warmup, window time.Duration
}

const (
	microScenarioKeys  = "topology: lan, client_hosts: 16, workload: {app: micro, request_bytes: 4096B, reply_bytes: 8B"
	marketScenarioKeys = "client_hosts: 64, workload: {app: channels}"
)

var benchmarks = []benchmark{
	{"micro", "clients: 128, " + microScenarioKeys + "}", "[0]", time.Second, 5 * time.Second},
	{"micro-open", "clients: 1024, " + microScenarioKeys + ", kind: open, rate: 6500/s}", "[0]", time.Second, 5 * time.Second},
	{"marketplace", "topology: site-2.4ghz, clients: 256, " + marketScenarioKeys, "[0]", 5 * time.Second, 30 * time.Second},
	{"marketplace-f2", "topology: site-2.4ghz, f: 2, clients: 128, " + marketScenarioKeys, "[0, 1]", 5 * time.Second, 40 * time.Second},
}

func main() {
	if err := searchAll(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "rbftsearch:", err)
		os.Exit(1)
	}
}

func searchAll(selected []string) error {
	var names []string
	for _, b := range benchmarks {
		names = append(names, b.name)
	}
	if len(selected) == 0 {
		selected = names
	}
	for _, name := range selected {
		i := slices.Index(names, name)
		if i < 0 {
			return fmt.Errorf("unknown case %q; choose from %v", name, names)
		}
		if err := benchmarks[i].report(); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// report prints the strongest attack of each strategy, and the command that repeats it.
func (b *benchmark) report() error {
	base, err := b.simulate(nil, confirmationTrial)
	if err != nil {
		return err
	}
	if base.detected || base.goodput == 0 {
		return fmt.Errorf("without an attack, nothing is served or the primary is replaced: %s", b.scenarioText(nil, confirmationTrial))
	}
	fmt.Printf("%s, no attack: %.0f/s\n", b.name, base.goodput)
	start, err := chooseInitialAttack(b.simulate)
	if err != nil {
		return err
	}
	for _, s := range strategies(base) {
		best, err := s.search(start, b.simulate)
		if err != nil {
			return err
		}
		if best == nil {
			fmt.Printf("%s, %s: always detected\n", b.name, s.name)
			continue
		}
		fmt.Printf("%s, %s: %.0f/s, %.0f %% retained\n  edgebft sim '%s'\n", b.name, s.name, best.goodput,
			100*best.goodput/base.goodput, b.scenarioText(&best.attack, confirmationTrial))
	}
	return nil
}
