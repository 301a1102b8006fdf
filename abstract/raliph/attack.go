// SPDX-License-Identifier: Apache-2.0

package raliph

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/abstract/chain"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/adversary"
)

// slowHead is the attack that R-Aliph was made against.
func slowHead(table func() *protocols.MessageTable) protocols.Attack {
	return adversary.Own("slow-head", "in Chain, forwards requests late but before clients time out, and is otherwise correct",
		[]protocols.Option{{Name: "by", Kind: protocols.OptionDuration, Default: int64(200 * time.Millisecond), Min: 1, Max: int64(time.Hour), Doc: "how late"}},
		table, func(_ *protocols.Config, o protocols.Options) adversary.Behaviour { return &late{by: o.Duration("by")} })
}

// late is the behaviour of slow-head.
type late struct {
	adversary.Honest
	by   time.Duration
	held []parcel // oldest first; history_max bounds them
}

type parcel struct {
	env protocols.Env
	to  protocols.Group
	m   protocols.WireMessage
}

// Send implements adversary.Behaviour.
func (l *late) Send(a *adversary.Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	if m.Tag() != chain.TagChain {
		a.Pass(e, to, m)
		return
	}
	l.held = append(l.held, parcel{e, slices.Clone(to), m})
	a.SetTimer(l.by, 0)
}

// Timeout implements adversary.Behaviour.
func (l *late) Timeout(a *adversary.Actor, _ uint64) {
	p := l.held[0]
	l.held = l.held[1:]
	a.Pass(p.env, p.to, p.m)
}
