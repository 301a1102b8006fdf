// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/scenario"
)

// simFlagKeys are scenario keys for which edgebft sim has a flag of the same name.
var simFlagKeys = []string{
	"protocol", "f", "n", "topology", "costs", "devices", "radios", "portals", "interval", "duration", "seed",
}

// simCommand returns the shell command that runs a scenario with overrides. It omits overrides that a later override
// replaces.
func simCommand(file string, overrides []string) string {
	flags, sets := []string{"edgebft", "sim"}, []string(nil)
	if file != "" {
		flags = append(flags, shellQuote(file))
	}
	for i, o := range overrides {
		key, value, _ := strings.Cut(o, "=")
		replaces := func(later string) bool {
			// An override of workload.kind can be replaced only by a later override of the same key. In all other cases it is
			// still needed, because it removes the other workload kind's keys from the scenario file.
			return strings.HasPrefix(later, key+"=") || key != "workload.kind" && slices.Contains(scenario.Displaced(later), key)
		}
		switch {
		case slices.ContainsFunc(overrides[i+1:], replaces):
		case slices.Contains(simFlagKeys, key):
			flags = append(flags, "--"+key, shellQuote(value))
		default:
			sets = append(sets, "--set", shellQuote(o))
		}
	}
	return strings.Join(append(flags, sets...), " ")
}
