// SPDX-License-Identifier: Apache-2.0

package stealth

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/adversary"
)

// maxDelayedMessages is the maximum number of messages that one slowDown holds back. Further messages are dropped.
const maxDelayedMessages = 4096

func slowDownAttack() protocols.Attack {
	return newAttack(SlowDown, "a replica delays its messages more and more, so that adaptive timeouts can follow",
		func(o protocols.Options) adversary.Behaviour {
			return &slowDown{finalDelay: o.Duration("by"), rampTime: o.Duration("ramp")}
		},
		durationOption("by", 50*time.Millisecond, "final delay"), durationOption("ramp", 0,
			"time at which the final delay is reached"))
}

type slowDown struct {
	adversary.Honest
	finalDelay, rampTime time.Duration
	delayedSends         []func() // oldest first
}

func (s *slowDown) Send(a *adversary.Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	if len(s.delayedSends) == maxDelayedMessages {
		return
	}
	delay := s.finalDelay
	if now := time.Duration(a.Now()); now < s.rampTime {
		delay = s.finalDelay / 1000 * (1000 * now / s.rampTime)
	}
	to = slices.Clone(to)
	s.delayedSends = append(s.delayedSends, func() { a.Pass(e, to, m) })
	a.SetTimer(max(delay, 1), 0)
}

func (s *slowDown) Timeout(*adversary.Actor, uint64) {
	s.delayedSends[0]()
	s.delayedSends = s.delayedSends[1:]
}
