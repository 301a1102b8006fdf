// SPDX-License-Identifier: Apache-2.0

package tendermint

import (
	"github.com/edgebft/edgebft/internal/consensus/zoo"
	"github.com/edgebft/edgebft/protocols"
)

// Mistakes returns variants of Tendermint, each with one injected bug.
func Mistakes() []zoo.Mistake {
	all := []zoo.Mistake{
		{
			Name: "tendermint-no-valid-value", Wrong: "a proposer proposes its locked value or a new one, and a later polka releases no lock",
			Breaks: "liveness", Source: "tendermint/tendermint, issue 9251", NewReplica: withBug(ignoreValidValue),
		},
		{
			Name: "tendermint-nil-unlocks", Wrong: "a polka for nil unlocks, although a locked replica sends PREVOTE for nil against other values",
			Breaks: "agreement", Source: "tendermint/tendermint, issues 6849 and 6850", NewReplica: withBug(unlockOnNilPolka),
		},
		{
			Name: "tendermint-lasting-locks", Wrong: "a lock is never released",
			Breaks: "liveness", Source: "Saltini, arXiv 1901.07160 (IBFT)", NewReplica: withBug(neverUnlock),
		},
	}
	for i := range all {
		all[i].Of = Protocol()
	}
	return all
}

func withBug(rule func(o *Orderer) zoo.Rule) func(*protocols.Config) []protocols.Node {
	return func(c *protocols.Config) []protocols.Node {
		o := newOrderer(c)
		return zoo.Replica(rule(o), o.Replica(o))
	}
}

func ignoreValidValue(o *Orderer) zoo.Rule {
	return zoo.Rule{
		After: func() {
			if o.state.LockRound == 0 {
				o.validValue = nil
			}
		},
		Send: func(_ protocols.Env, _ protocols.Group, m protocols.WireMessage) protocols.WireMessage {
			switch m := m.(type) {
			case *Proposal:
				return &Proposal{Height: m.Height, Round: m.Round, Requests: m.Requests}
			case *Polka:
				return nil
			}
			return m
		},
	}
}

func unlockOnNilPolka(o *Orderer) zoo.Rule {
	return zoo.Rule{After: func() {
		for _, r := range o.currentHeight.rounds {
			if id, polka := r.prevotes.Winner(o.Quorum); polka && id.IsZero() && r.number > o.state.LockRound {
				o.state.Lock, o.state.LockRound, o.validValue = protocols.Digest{}, 0, nil
			}
		}
	}}
}

func neverUnlock(o *Orderer) zoo.Rule {
	return zoo.Rule{After: func() {
		if o.state.LockRound > 0 {
			o.state.LockRound = 1 << 62
		}
	}}
}
