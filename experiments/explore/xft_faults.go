// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/format/strict"
	"github.com/edgebft/edgebft/protocols"
)

// mixture says which faults come together in a schedule of a cross-fault protocol. Such a protocol withstands
// any number of benign faults, or a few of any kind, and promises nothing in anarchy. So that most schedules
// can be judged, only a part of them has all kinds at once.
type mixture uint8

const (
	// anything: all faults of the strategy at once. Anarchy is likely.
	anything mixture = iota
	// benign: no replica lies or loses its log; everything else may go wrong, and consistency
	// is due always.
	benign
	// timely: at most f replicas lie, lose their logs or crash, on a network that does what
	// it promises.
	timely
)

// drawMixture draws a mixture that leaves some of the strategy's faults.
func drawMixture(st Strategy, d draw) mixture {
	choice := []mixture{anything}
	unreliable := st.lossy || st.priorities // priorities hold messages for long
	if st.byzantine < 2 || unreliable {
		choice = append(choice, benign)
	}
	if st.byzantine > 0 && !unreliable {
		choice = append(choice, timely)
	}
	return choice[d.IntN(len(choice))]
}

// few draws the faults besides the Byzantine replicas in a schedule without anarchy: the rest of the f
// replicas crash, with their disks or without, and some links delay messages by a large part of the bound, so
// that these come in another order than usual.
func (f *faultDraw) few(bound time.Duration) {
	f.s.Loss, f.s.Reorder = 0, 0
	for range f.between(-2, 2) {
		pair := f.Perm(f.s.Machines())
		f.s.Faults = append(f.s.Faults, scenario.Fault{
			Kind: "slow-link", For: strict.Duration(f.horizon), From: []scenario.Node{node(pair[0])}, To: []scenario.Node{node(pair[1])},
			Delay: strict.Duration(f.duration(bound/100, bound/2)),
		})
	}
	var frail []int
	for _, r := range f.Perm(f.s.Machines()) {
		if len(frail) < f.wipes && !slices.Contains(f.byzantine, r) {
			frail, f.wiped[r] = append(frail, r), true
		}
	}
	if len(frail) == 0 {
		return
	}
	for range f.between(0, 4) {
		at := time.Duration(f.between(0, int64(f.horizon*9/10))).Truncate(time.Microsecond)
		f.s.Faults = append(f.s.Faults, scenario.Fault{
			Kind: "crash", At: strict.Duration(at), For: strict.Duration(f.duration(f.horizon/100, f.horizon-at)),
			Nodes: []scenario.Node{node(frail[f.IntN(len(frail))])}, Disk: []string{"", "torn", "wipe", "forget"}[f.IntN(4)],
		})
	}
	f.sort()
}

// synchrony makes the bound on delays one that the network keeps without faults, and returns the length of the
// safety phase: from two to 64 times the bound, so that faults strike at once, and also one after the other
// with view changes in between.
func (sp *Space) synchrony(s *scenario.Scenario, horizon time.Duration, d draw) time.Duration {
	i := slices.IndexFunc(sp.entry.Options, func(o protocols.Option) bool { return o.Name == protocols.DeltaOption })
	if i < 0 {
		return horizon
	}
	o := sp.entry.Options[i]
	delta, least := time.Duration(o.Default), time.Duration(o.Default)
	if s.Topology == "lan" && s.Costs == scenario.CostsNone {
		least = min(least, 5*time.Millisecond)
	}
	if set, err := strict.ParseDuration(s.Options.Set[o.Name]); err == nil {
		delta = max(set, least)
		s.Options.Set[o.Name] = word(o, int64(delta))
	}
	return max(20*time.Millisecond, min(delta<<d.between(1, 6), time.Minute)).Round(time.Microsecond)
}

// bound is the Δ of a schedule.
func (sp *Space) bound(s *scenario.Scenario) time.Duration {
	if set, err := strict.ParseDuration(s.Options.Set[protocols.DeltaOption]); err == nil {
		return set
	}
	i := slices.IndexFunc(sp.entry.Options, func(o protocols.Option) bool { return o.Name == protocols.DeltaOption })
	if i < 0 {
		return 0
	}
	return time.Duration(sp.entry.Options[i].Default)
}
