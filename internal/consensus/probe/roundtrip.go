// SPDX-License-Identifier: Apache-2.0

package probe

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

const (
	// maxProbes bounds the unanswered probes that are timed.
	maxProbes = 16
	// maxSpread is the maximum ratio of the estimate to the latest sample.
	maxSpread = 8
	// boundTrips is the number of round trips to which client_timeout_max is raised on a slow network.
	boundTrips = 64
)

// Bound returns the bound of a client's waits: the configured one, or more if the round trip is too long for it.
func Bound(configured, trip time.Duration) time.Duration {
	return max(configured, boundTrips*min(trip, configured))
}

// roundTrip measures how long a quorum of replicas takes to answer numbered probes. The correct replicas alone form a
// quorum, so faulty ones cannot make that longer than the round trip to a correct one. The zero value is ready for use.
type roundTrip struct {
	probes   []sentProbe // unanswered, oldest first
	answered []uint32    // the latest round that each replica has answered
	estimate time.Duration
}

type sentProbe struct {
	round uint32
	at    protocols.Time
}

// sent records a probe to n replicas. The numbering may restart.
func (t *roundTrip) sent(now protocols.Time, round uint32, n int) {
	switch k := len(t.probes); {
	case k == 0 || round <= t.probes[k-1].round:
		t.probes, t.answered = t.probes[:0], append(t.answered[:0], make([]uint32, n)...)
	case k == maxProbes: // replace the newest probe, because the oldest are answered first
		t.probes = t.probes[:k-1]
	}
	t.probes = append(t.probes, sentProbe{round, now})
}

// answer records an answer, and reports whether it completed a quorum and thus a sample.
func (t *roundTrip) answer(now protocols.Time, from protocols.NodeID, round uint32, quorum int) bool {
	if len(t.probes) == 0 || round > t.probes[len(t.probes)-1].round {
		return false
	}
	t.answered[from] = max(t.answered[from], round)
	var sample time.Duration
	for ; len(t.probes) > 0 && t.answers(t.probes[0].round) >= quorum; t.probes = t.probes[1:] {
		if t.probes[0].round == round { // otherwise it was lost
			sample = max(now.Sub(t.probes[0].at), 1)
		}
	}
	if sample > 0 { // the estimate follows the peaks, but one fast answer ends the effect of an outage
		t.estimate = min(max(sample, t.estimate-t.estimate/8), maxSpread*sample)
	}
	return sample > 0
}

// answers returns the number of replicas that have answered the probe of a round, or a later one.
func (t *roundTrip) answers(round uint32) (n int) {
	for _, latest := range t.answered {
		if latest >= round {
			n++
		}
	}
	return n
}
