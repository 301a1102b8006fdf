// SPDX-License-Identifier: Apache-2.0

package scenario

import "slices"

// ModelVersion is the version of the network and hardware model in the simulator and the link shaper. It is part of the
// identity of every cell that depends on the model. Raise it when a change to the model makes old and new results
// incomparable. Releases up to 0.3 use version 1, release 0.4 uses version 2, and release 0.5 uses version 3.
const ModelVersion = 4

// ModelVersion returns the version of the model that a run of the scenario uses, or 0 for real processes on unshaped
// links without injected jitter.
func (s *Scenario) ModelVersion() int {
	jitter := slices.ContainsFunc(s.Faults, func(f Fault) bool { return f.Jitter > 0 })
	if s.Mode != Sim && !jitter && s.TopologyFile == nil && (s.Topology == "lan" || s.Topology == "real") {
		return 0
	}
	return ModelVersion
}
