// SPDX-License-Identifier: Apache-2.0

package probe

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

const (
	// maxUnansweredProbes is the maximum number of unanswered probes whose send times are kept.
	maxUnansweredProbes = 16
	// maxEstimateRatio is the maximum ratio of the estimate to the latest sample.
	maxEstimateRatio = 8
	// maxWaitRoundTrips applies on a slow network: the option client_timeout_max (Config.Max) is raised to this many
	// round trips.
	maxWaitRoundTrips = 64
)

// Bound returns the upper limit of a client's timeout. That is the configured limit, raised to 64 round trips on a slow
// network. The round trip is capped at the configured limit.
func Bound(configured, trip time.Duration) time.Duration {
	return max(configured, maxWaitRoundTrips*min(trip, configured))
}

// rttEstimator measures how long a quorum of replicas takes to answer numbered probes. The correct replicas alone form
// a quorum, so faulty replicas cannot push the estimate above the round trip to a correct replica. The zero value is
// ready for use.
type rttEstimator struct {
	probes         []sentProbe // unanswered, oldest first
	answeredRounds []uint32    // the latest round that each replica has answered
	estimate       time.Duration
}

type sentProbe struct {
	round uint32
	at    protocols.Time
}

// recordProbe records that a probe was sent to n replicas. If the round number has not increased, the numbering has
// restarted, and the earlier probes are discarded.
func (t *rttEstimator) recordProbe(now protocols.Time, round uint32, n int) {
	switch k := len(t.probes); {
	case k == 0 || round <= t.probes[k-1].round:
		t.probes, t.answeredRounds = t.probes[:0], append(t.answeredRounds[:0], make([]uint32, n)...)
	case k == maxUnansweredProbes: // replace the newest probe, because the oldest are answered first
		t.probes = t.probes[:k-1]
	}
	t.probes = append(t.probes, sentProbe{round, now})
}

// recordAnswer records an answer, and reports whether it completed a quorum and thus a sample.
func (t *rttEstimator) recordAnswer(now protocols.Time, from protocols.NodeID, round uint32, quorum int) bool {
	if len(t.probes) == 0 || round > t.probes[len(t.probes)-1].round {
		return false
	}
	t.answeredRounds[from] = max(t.answeredRounds[from], round)
	var sample time.Duration
	for ; len(t.probes) > 0 && t.countAnswers(t.probes[0].round) >= quorum; t.probes = t.probes[1:] {
		if t.probes[0].round == round { // otherwise this is an earlier probe that was lost, and gives no sample
			sample = max(now.Sub(t.probes[0].at), 1)
		}
	}
	if sample > 0 { // the estimate rises at once and decays slowly; the cap lets it recover quickly after an outage
		t.estimate = min(max(sample, t.estimate-t.estimate/8), maxEstimateRatio*sample)
	}
	return sample > 0
}

// countAnswers returns the number of replicas that have answered the probe of a round, or a later one.
func (t *rttEstimator) countAnswers(round uint32) (n int) {
	for _, latest := range t.answeredRounds {
		if latest >= round {
			n++
		}
	}
	return n
}
