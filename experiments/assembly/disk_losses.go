// SPDX-License-Identifier: Apache-2.0

package assembly

import (
	"slices"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/protocols"
)

// diskLossesOf returns the faults that make a replica lose its log. It omits those that hit only Byzantine replicas,
// which are faulty in any case.
func diskLossesOf(s *scenario.Scenario) (losses []scenario.Fault) {
	byzantine, single := s.Byzantine(), *s
	isCorrect := func(n scenario.Node) bool { return !slices.Contains(byzantine, n) }
	for i, f := range s.Faults {
		single.Faults = s.Faults[i : i+1]
		if slices.ContainsFunc(single.Forgetful(), isCorrect) {
			losses = append(losses, f)
		}
	}
	return losses
}

// diskLossesAreSequential reports whether the scenario has disk losses, and each happens only after the replica with
// the previous loss has recovered.
func diskLossesAreSequential(s *scenario.Scenario) bool {
	losses := diskLossesOf(s)
	for i, f := range losses {
		if f.Disk != "wipe" || len(f.Nodes) != 1 {
			return false
		}
		if i > 0 && (f.On == nil || f.On.Note != protocols.NoteRecovered || f.On.Node != losses[i-1].Nodes[0]) {
			return false
		}
	}
	return len(losses) > 0
}

// diskLossesAreDetected reports whether a replica notices each of its disk losses, so that it recovers from them.
func diskLossesAreDetected(s *scenario.Scenario) bool {
	return !slices.ContainsFunc(diskLossesOf(s), func(f scenario.Fault) bool { return f.Disk != "wipe" })
}
