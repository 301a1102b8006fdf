// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/protocols"
)

// faultMix selects the faults that a schedule of an XFT protocol combines. Such a protocol tolerates either any number
// of benign faults or a few faults of any kind. Beyond that bound (in anarchy) it guarantees nothing. Only some
// schedules combine all kinds of fault, so that the guarantees can be checked in most schedules.
type faultMix uint8

const (
	// mixAll combines all faults of the strategy. Anarchy is likely.
	mixAll faultMix = iota
	// mixBenign allows all faults except Byzantine replicas and disk losses. Consistency must always hold.
	mixBenign
	// mixTimely has at most f replicas that are Byzantine, lose their disks or crash, on a synchronous network.
	mixTimely
)

// drawFaultMix draws a mix that keeps at least some of the strategy's faults.
func drawFaultMix(st Strategy, d draw) faultMix {
	if st.chainsFaults || st.variesLeaderAndLoad && !st.failsLeaders {
		return mixTimely
	}
	choice := []faultMix{mixAll}
	unreliable := st.lossy || st.usesPriorities // priorities cause long message delays
	if st.byzantineLevel < 2 || unreliable {
		choice = append(choice, mixBenign)
	}
	if st.byzantineLevel > 0 && !unreliable {
		choice = append(choice, mixTimely)
	}
	return choice[d.IntN(len(choice))]
}

// drawWithoutAnarchy draws the benign faults for mixTimely. It crashes replicas, with or without disk loss, but keeps
// the total of crashing and Byzantine replicas at f or below. It also reorders messages, by delaying some links for up
// to half of the given synchrony bound.
func (f *faultDraw) drawWithoutAnarchy(bound time.Duration) {
	f.s.Loss, f.s.Reorder = 0, 0
	for range f.between(-2, 2) {
		pair := f.Perm(f.s.Machines())
		f.s.Faults = append(f.s.Faults, scenario.Fault{
			Kind: "slow-link", For: strict.Duration(f.horizon), From: []scenario.Node{replicaNode(pair[0])}, To: []scenario.Node{replicaNode(pair[1])},
			Delay: strict.Duration(f.duration(bound/100, bound/2)),
		})
	}
	var crashing []int
	for _, r := range f.Perm(f.s.Machines()) {
		if len(crashing) < f.maxDiskLosses && !slices.Contains(f.byzantine, r) {
			crashing, f.wiped[r] = append(crashing, r), true
		}
	}
	if len(crashing) == 0 {
		return
	}
	for range f.between(0, 4) {
		at := time.Duration(f.between(0, int64(f.horizon*9/10))).Truncate(time.Microsecond)
		f.s.Faults = append(f.s.Faults, scenario.Fault{
			Kind: "crash", At: strict.Duration(at), For: strict.Duration(f.duration(f.horizon/100, f.horizon-at)),
			Nodes: []scenario.Node{replicaNode(crashing[f.IntN(len(crashing))])}, Disk: []string{"", "torn", "wipe", "forget"}[f.IntN(4)],
		})
	}
	f.sortFaults()
}

// drawSynchronyBound raises Δ, the assumed bound on message delays, to a value that the fault-free network meets. It
// returns the length of the safety phase. That length is 2 to 128 times Δ, so that faults occur both together and in
// sequence with view changes in between.
func (sp *Space) drawSynchronyBound(s *scenario.Scenario, st Strategy, horizon time.Duration, d draw) time.Duration {
	i := slices.IndexFunc(sp.entry.Options, func(o protocols.Option) bool { return o.Name == protocols.DeltaOption })
	if i < 0 {
		return horizon
	}
	o := sp.entry.Options[i]
	delta, minDelta := time.Duration(o.Default), time.Duration(o.Default)
	if s.Topology == "lan" && s.Costs == scenario.CostsNone {
		minDelta = min(minDelta, 5*time.Millisecond)
	}
	if set, err := strict.ParseDuration(s.Options.Set[o.Name]); err == nil {
		delta = max(set, minDelta)
		s.Options.Set[o.Name] = formatOption(o, int64(delta))
	}
	exponent := d.between(1, 6)
	if st.chainsFaults { // an outage must outlast several view changes
		exponent = 4 + exponent/2
	}
	return max(20*time.Millisecond, min(delta<<exponent, time.Minute)).Round(time.Microsecond)
}

// deltaOf returns a schedule's synchrony bound Δ.
func (sp *Space) deltaOf(s *scenario.Scenario) time.Duration {
	if set, err := strict.ParseDuration(s.Options.Set[protocols.DeltaOption]); err == nil {
		return set
	}
	i := slices.IndexFunc(sp.entry.Options, func(o protocols.Option) bool { return o.Name == protocols.DeltaOption })
	if i < 0 {
		return 0
	}
	return time.Duration(sp.entry.Options[i].Default)
}
