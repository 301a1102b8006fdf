// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"slices"

	"github.com/edgebft/edgebft/experiments/scenario"
)

// overridesOf returns the ledger-specific settings of the hub and of each group of sites.
func overridesOf(f *scenario.Federation) []*scenario.FederatedLedger {
	list := []*scenario.FederatedLedger{&f.Hub}
	for i := range f.Groups {
		list = append(list, &f.Groups[i])
	}
	return list
}

func cloneFederation(original *scenario.Federation) *scenario.Federation {
	f := new(*original)
	f.Groups, f.Outages, f.Actions = slices.Clone(f.Groups), slices.Clone(f.Outages), slices.Clone(f.Actions)
	for _, l := range overridesOf(f) {
		c := cloneScenario(&scenario.Scenario{Options: l.Options, Faults: l.Faults, Adversaries: l.Adversaries})
		l.Options, l.Faults, l.Adversaries = c.Options, c.Faults, c.Adversaries
	}
	return f
}

// shrinkList removes as many elements as possible from one list in the federation's scenario. The callback selects the
// list.
func shrinkList[T any](sh *shrinker, of func(*scenario.Federation) *[]T) bool {
	length := func(s *scenario.Scenario) int { return len(*of(s.Federation)) }
	return sh.ddmin(0, length, func(s *scenario.Scenario, i, j int) {
		*of(s.Federation) = slices.Delete(*of(s.Federation), i, j)
	})
}

// shrinkFederation tries to remove actions, outages, ledger-specific settings and the last site.
func (sh *shrinker) shrinkFederation() bool {
	return slices.Contains([]bool{
		shrinkList(sh, func(f *scenario.Federation) *[]scenario.FederationAction { return &f.Actions }),
		shrinkList(sh, func(f *scenario.Federation) *[]scenario.UplinkOutage { return &f.Outages }),
		shrinkList(sh, func(f *scenario.Federation) *[]scenario.FederatedLedger { return &f.Groups }),
		sh.try(func(s *scenario.Scenario) bool {
			was := s.Federation.Hub.Protocol
			s.Federation.Hub = scenario.FederatedLedger{}
			return was != ""
		}),
		sh.try(func(s *scenario.Scenario) bool { s.Federation.Sites--; return s.Federation.Sites > 0 }),
	}, true)
}

// shrinkLedgers removes faults, adversaries, reconfigurations and options from the hub and from each group of sites.
func (sh *shrinker) shrinkLedgers() bool {
	var changed []bool
	for i := range overridesOf(sh.best.Scenario.Federation) {
		changed = append(changed,
			shrinkList(sh, func(f *scenario.Federation) *[]scenario.Fault { return &overridesOf(f)[i].Faults }),
			shrinkList(sh, func(f *scenario.Federation) *[]scenario.Adversary { return &overridesOf(f)[i].Adversaries }),
			sh.resetOptions(func(s *scenario.Scenario) map[string]string { return overridesOf(s.Federation)[i].Options.Set }),
			sh.try(func(s *scenario.Scenario) bool {
				l := overridesOf(s.Federation)[i]
				was := l.Membership
				l.Membership = nil
				return was != nil
			}))
	}
	return slices.Contains(changed, true)
}
