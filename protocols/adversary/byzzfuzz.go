// SPDX-License-Identifier: Apache-2.0

package adversary

import (
	"github.com/edgebft/edgebft/protocols"
)

// byzzFuzz injects faultCount message mutations (ByzzFuzz's "process faults") into the first roundCount rounds. A round
// is a distinct combination of path, view, sequence number and phase. Rounds are numbered in the order in which the
// node first sends a message in them.
type byzzFuzz struct {
	mutating
	faultCount, roundCount int
	faults                 []processFault
	roundNumbers           map[roundKey]int // maps each round to its ordinal number; at most roundCount entries
}

type roundKey struct {
	path string
	at   protocols.Round
}

// processFault is one injected fault: a mutation that is sent to some receivers in one round.
type processFault struct {
	round          int
	targetsReplica []bool
	targetsClients bool
	mutationChoice uint64
}

func byzzfuzzOptions() []protocols.Option {
	return []protocols.Option{
		{Name: "c", Kind: protocols.OptionInt, Default: 2, Min: 0, Max: 1000, Doc: "process faults"},
		{Name: "r", Kind: protocols.OptionInt, Default: 20, Min: 1, Max: 10000, Doc: "number of rounds over which the faults are spread"},
	}
}

func newByzzFuzz(_ *protocols.Config, o protocols.Options) func() attacker {
	c, r := o.Int("c"), o.Int("r")
	return func() attacker { return &byzzFuzz{faultCount: c, roundCount: r, roundNumbers: make(map[roundKey]int)} }
}

// start chooses all faults at random in advance, independently of what happens in the run.
func (a *byzzFuzz) start(l *lane) {
	for range a.faultCount {
		f := processFault{round: l.rand().IntN(a.roundCount), mutationChoice: l.rand().Uint64(), targetsReplica: make([]bool, l.cfg.N)}
		some := false
		for i := range f.targetsReplica {
			f.targetsReplica[i] = l.isOutsider(protocols.NodeID(i)) && l.rand().Uint64()&1 == 0
			some = some || f.targetsReplica[i]
		}
		f.targetsClients = l.rand().Uint64()&1 == 0
		if !some { // the set of recipients is never empty
			f.targetsClients = true
			if i := l.rand().IntN(max(l.cfg.N, 1)); i < len(f.targetsReplica) {
				f.targetsReplica[i] = l.isOutsider(protocols.NodeID(i))
			}
		}
		a.faults = append(a.faults, f)
	}
}

func (a *byzzFuzz) send(l *lane, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	mt := l.table.Lookup(m.Tag())
	if mt == nil || mt.Round == nil {
		sendUnchanged(e, to, m)
		return
	}
	key := roundKey{e.Path(), mt.Round(m)}
	round, ok := a.roundNumbers[key]
	if !ok {
		if len(a.roundNumbers) >= a.roundCount { // later rounds have no faults
			sendUnchanged(e, to, m)
			return
		}
		round = len(a.roundNumbers)
		a.roundNumbers[key] = round
	}
	rest := to
	for i := range a.faults {
		f := &a.faults[i]
		if f.round != round {
			continue
		}
		hit, others := l.split(rest, f.targetsNode)
		if len(hit) == 0 {
			continue
		}
		c := l.mutate(e, hit, m, f.mutationChoice)
		if c == nil {
			continue
		}
		sendUnchanged(e, hit, c)
		rest = others
	}
	sendUnchanged(e, rest, m)
}

func (f *processFault) targetsNode(id protocols.NodeID) bool {
	if id.IsReplica() {
		return int(id) < len(f.targetsReplica) && f.targetsReplica[id]
	}
	return f.targetsClients && id.IsClient()
}
