// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"maps"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/consensus/certroute"
	"github.com/edgebft/edgebft/internal/consensus/pacing"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// OptionsVersion is the minimum cluster version in which a reconfiguration can change the protocol options "block" and
// "edge".
const OptionsVersion = 6

// InitialVersion validates the requested version for a new cluster and returns it. Version 0 selects the newest version
// that the scenario allows.
func InitialVersion(s *scenario.Scenario, requested int) (int, error) {
	newest, limitedBy := int(epoch.MaxVersion()), "this release"
	if !Changing(s.Entry()) {
		newest, limitedBy = 1, s.Protocol+", which has no reconfiguration,"
	} else if s.Gossip.Processes() > 0 { // gossip proofs need the signature rule of version 1
		newest, limitedBy = 1, "a scenario with gossip members"
	}
	if requested < 0 || requested > newest {
		return 0, fmt.Errorf("%d is not a valid cluster version; %s supports 1 to %d", requested, limitedBy, newest)
	}
	return cmp.Or(requested, newest), nil
}

// laterOptions lists the options that need a minimum cluster version.
var laterOptions = []struct {
	name    string
	version int
}{{certroute.ForwarderOption, certroute.ClusterVersion}, {pacing.Name, pacing.ClusterVersion}}

// ScenarioForVersion returns the scenario to store with a new cluster of the given version. It omits the options that
// have no effect in that version, because the releases that it is meant for would reject them.
func ScenarioForVersion(s *scenario.Scenario, version int) *scenario.Scenario {
	for _, o := range laterOptions {
		if _, set := s.Options.Set[o.name]; set && version < o.version {
			older := *s
			older.Options.Set = maps.Clone(s.Options.Set)
			delete(older.Options.Set, o.name)
			s = &older
		}
	}
	return s
}

// UnusedOption returns the reason why ScenarioForVersion omits an option that the user has set, or nil. The version is
// the argument of InitialVersion.
func UnusedOption(s *scenario.Scenario, requested int) error {
	version, err := InitialVersion(s, requested)
	if err != nil {
		return nil
	}
	var reasons []error
	for _, o := range laterOptions {
		_, set := s.Options.Set[o.name]
		if _, derived := s.Derived()["options."+o.name]; set && !derived && version < o.version {
			reasons = append(reasons, fmt.Errorf("options.%s is ignored, because it needs cluster version %d, "+
				"and this cluster has version %d", o.name, o.version, version))
		}
	}
	return errors.Join(reasons...)
}

// InitialWorkloadRules returns the value of Cluster.WorkloadRules for a new cluster with the given cluster version. The
// result is never below 6, because release 0.4 already uses rules version 6 at cluster version 1.
func InitialWorkloadRules(version int) int { return int(max(6, maxLedgerRules(uint32(version)))) }
