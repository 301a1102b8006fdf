// SPDX-License-Identifier: Apache-2.0

package raliph

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/adversary"
)

// slowHeadAttack returns the attack that motivates R-Aliph: a head that delays requests, but not until clients time
// out.
func slowHeadAttack(table func() *protocols.MessageTable) protocols.Attack {
	return adversary.Own("slow-head", "in Chain, forwards requests late but before clients time out, and is otherwise correct",
		[]protocols.Option{{
			Name: "by", Kind: protocols.OptionDuration, Default: int64(200 * time.Millisecond),
			Min: 1, Max: int64(time.Hour), Doc: "how late",
		}},
		table, func(_ *protocols.Config, o protocols.Options) adversary.Behaviour {
			return &chainDelayer{delay: o.Duration("by")}
		})
}

// chainDelayer implements the attack slow-head.
type chainDelayer struct {
	adversary.Honest
	delay        time.Duration
	heldMessages []delayedMessage // oldest first; bounded by the option history_max
}

type delayedMessage struct {
	env     protocols.Env
	to      protocols.Group
	message protocols.WireMessage
}

// Send implements adversary.Behaviour.
func (l *chainDelayer) Send(a *adversary.Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	if _, isChain := m.(abstract.Carrier); !isChain {
		a.Pass(e, to, m)
		return
	}
	l.heldMessages = append(l.heldMessages, delayedMessage{e, slices.Clone(to), m})
	a.SetTimer(l.delay, 0)
}

// Timeout implements adversary.Behaviour.
func (l *chainDelayer) Timeout(a *adversary.Actor, _ uint64) {
	p := l.heldMessages[0]
	l.heldMessages = l.heldMessages[1:]
	a.Pass(p.env, p.to, p.message)
}
