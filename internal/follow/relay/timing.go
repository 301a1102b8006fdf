// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"cmp"
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

const (
	// pingRounds is the number of rounds between pings to the agents.
	pingRounds = 2
	// keptSamples is the number of samples kept per agent. The fastest is used, because it has the least queueing delay.
	keptSamples = 4
	// PAG tolerates a one-way delay and a clock error below round/toleranceDivisor.
	toleranceDivisor = 20
)

// sample is one round trip to an agent.
type sample struct {
	at    protocols.Time // monotonic time of the reply
	delay time.Duration  // one way
	base  time.Duration  // the agent's clock minus this node's monotonic time; unaffected by local clock steps
}

// timing holds the latest samples of each agent, by rank.
type timing [][]sample

func (t timing) add(rank int, now protocols.Time, m *Pong) {
	if delay := now.Sub(m.Sent) / 2; delay >= 0 {
		kept := t[rank][max(len(t[rank])-keptSamples+1, 0):]
		t[rank] = append(kept, sample{at: now, delay: delay, base: m.Clock.Sub(now) + delay})
	}
}

// fastest returns the fastest recent sample of each agent that has one, in ascending order of delay.
func (t timing) fastest(now protocols.Time, round time.Duration) (list []sample) {
	for _, samples := range t {
		var best *sample
		for i, s := range samples {
			if now.Sub(s.at) <= keptSamples*pingRounds*round && (best == nil || s.delay <= best.delay) {
				best = &samples[i]
			}
		}
		if best != nil {
			list = append(list, *best)
		}
	}
	slices.SortFunc(list, func(a, b sample) int { return cmp.Compare(a.delay, b.delay) })
	return list
}

// delay returns the one-way delay needed to reach a majority of the agents, or 0 if no majority has answered.
func (t timing) delay(now protocols.Time, round time.Duration) time.Duration {
	if list := t.fastest(now, round); len(list) > len(t)/2 {
		return list[len(t)/2].delay
	}
	return 0
}

// notReadyReason returns the standing that keeps this node out of gossip, or "" if a majority of the agents are near
// enough and agree with its clock.
func (t timing) notReadyReason(now, clock protocols.Time, round time.Duration) string {
	var answered, near, agreeing int
	for _, best := range t.fastest(now, round) {
		answered++
		if best.delay < round/toleranceDivisor {
			near++
			if (best.base - clock.Sub(now)).Abs() < round/toleranceDivisor {
				agreeing++
			}
		}
	}
	switch majority := len(t)/2 + 1; {
	case answered < majority:
		return Joining
	case near < majority:
		return Delay
	case agreeing < majority:
		return Clock
	}
	return ""
}
