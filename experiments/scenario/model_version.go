// SPDX-License-Identifier: Apache-2.0

package scenario

import "slices"

// ModelVersion is the version of the network and hardware model in the simulator and the link shaper. It is part of
// the identity of every cell that depends on the model. Raise it when a release changes the rules of the model, so that
// old and new results are no longer comparable. Version 1 is that of revision 306e23b5 and earlier, and version 2 that
// of d313ee95.
const ModelVersion = 3

// ModelVersion returns the version of the model that a run of the scenario uses, or 0 for real processes on unshaped
// links without injected jitter.
func (s *Scenario) ModelVersion() int {
	jitter := slices.ContainsFunc(s.Faults, func(f Fault) bool { return f.Jitter > 0 })
	if s.Mode != Sim && !jitter && s.TopologyFile == nil && (s.Topology == "lan" || s.Topology == "real") {
		return 0
	}
	return ModelVersion
}
