// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"cmp"
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

const (
	// pingIntervalRounds is the number of rounds between pings to the agents.
	pingIntervalRounds = 2
	// samplesPerAgent is the number of samples kept per agent. The sample with the shortest round trip is used, because
	// it has the least queueing delay.
	samplesPerAgent = 4
	// PAG tolerates a one-way delay and a clock error below round/toleranceDivisor.
	toleranceDivisor = 20
)

// pingSample is one round trip to an agent.
type pingSample struct {
	at          protocols.Time // monotonic time of the reply
	delay       time.Duration  // one way
	clockOffset time.Duration  // the agent's clock minus this node's monotonic time; unaffected by local clock steps
}

// pingHistory holds the latest samples of each agent, by rank.
type pingHistory [][]pingSample

func (t pingHistory) add(rank int, now protocols.Time, m *Pong) {
	if delay := now.Sub(m.Sent) / 2; delay >= 0 {
		kept := t[rank][max(len(t[rank])-samplesPerAgent+1, 0):]
		t[rank] = append(kept, pingSample{at: now, delay: delay, clockOffset: m.Clock.Sub(now) + delay})
	}
}

// fastestSamples returns the fastest recent sample of each agent, in ascending order of delay. Agents without a recent
// sample are omitted.
func (t pingHistory) fastestSamples(now protocols.Time, round time.Duration) (list []pingSample) {
	for _, samples := range t {
		var best *pingSample
		for i, s := range samples {
			if now.Sub(s.at) <= samplesPerAgent*pingIntervalRounds*round && (best == nil || s.delay <= best.delay) {
				best = &samples[i]
			}
		}
		if best != nil {
			list = append(list, *best)
		}
	}
	slices.SortFunc(list, func(a, b pingSample) int { return cmp.Compare(a.delay, b.delay) })
	return list
}

// majorityDelay returns the one-way delay needed to reach a majority of the agents, or 0 if no majority has answered.
func (t pingHistory) majorityDelay(now protocols.Time, round time.Duration) time.Duration {
	if list := t.fastestSamples(now, round); len(list) > len(t)/2 {
		return list[len(t)/2].delay
	}
	return 0
}

// notReadyReason returns why this node cannot gossip: Joining, Delay or Clock. It returns "" if a majority of the
// agents answer quickly enough and agree with the node's clock.
func (t pingHistory) notReadyReason(now, clock protocols.Time, round time.Duration) string {
	var answered, near, agreeing int
	for _, best := range t.fastestSamples(now, round) {
		answered++
		if best.delay < round/toleranceDivisor {
			near++
			if (best.clockOffset - clock.Sub(now)).Abs() < round/toleranceDivisor {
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
