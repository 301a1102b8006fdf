// SPDX-License-Identifier: Apache-2.0

package stealth

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/adversary"
)

// maxDelayed bounds the messages that a lane delays; it drops further ones.
const maxDelayed = 4096

func slowDownAttack() protocols.Attack {
	return attack(SlowDown, "a replica delays its messages more and more, so that adaptive timeouts can follow",
		func(o protocols.Options) adversary.Behaviour {
			return &slowDown{by: o.Duration("by"), ramp: o.Duration("ramp")}
		},
		duration("by", 50*time.Millisecond, "final delay"), duration("ramp", 0, "time at which the final delay is reached"))
}

type slowDown struct {
	adversary.Honest
	by, ramp time.Duration
	delayed  []func() // oldest first
}

func (s *slowDown) Send(a *adversary.Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	if len(s.delayed) == maxDelayed {
		return
	}
	delay := s.by
	if now := time.Duration(a.Now()); now < s.ramp {
		delay = s.by / 1000 * (1000 * now / s.ramp)
	}
	to = slices.Clone(to)
	s.delayed = append(s.delayed, func() { a.Pass(e, to, m) })
	a.SetTimer(max(delay, 1), 0)
}

func (s *slowDown) Timeout(*adversary.Actor, uint64) {
	s.delayed[0]()
	s.delayed = s.delayed[1:]
}
