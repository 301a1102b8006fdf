// SPDX-License-Identifier: Apache-2.0

package prime

import (
	"math"
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/kit"
)

// unknownDuration is the placeholder for a duration that has not been measured, in ns.
const unknownDuration = math.MaxInt64 / 4096

// monitor watches the leader's turnaround, the time that the leader takes to order new batches. Times are in
// nanoseconds.
type monitor struct {
	peerRoundTrips []uint64 // the last round trip to each replica
	// The turnarounds that each replica has reported for the current view.
	worstTurnarounds, allowedTurnarounds []uint64
	suspectsLeader                       bool
	// These arrays hold one maximum per STATUS period, with the current period first. They track the leader's turnaround,
	// and the time to pre-order one of this replica's batches.
	turnarounds       [2]uint64
	preorderDurations [4]uint64

	// expectedSeqs holds the sequence numbers that this replica expects the leader to order. While isMeasuring is set,
	// the turnaround is the time elapsed since measuringSince.
	expectedSeqs   []uint64
	isMeasuring    bool
	measuringSince protocols.Time
	graceTimer     *kit.Timer
	proposedSeqs   []uint64 // the sequence numbers that the last proposal covers
}

func newMonitor(n int) monitor {
	return monitor{peerRoundTrips: slices.Repeat([]uint64{unknownDuration}, n), worstTurnarounds: make([]uint64, n), allowedTurnarounds: slices.Repeat([]uint64{unknownDuration}, n)}
}

func (o *Orderer) resetTurnarounds() {
	clear(o.worstTurnarounds)
	clear(o.turnarounds[:])
	o.suspectsLeader, o.expectedSeqs, o.isMeasuring = false, nil, false
}

// watchLeader starts waiting for the leader when new batches become eligible for ordering, and leaves the view if the
// leader is too slow.
func (o *Orderer) watchLeader() {
	if o.kit.Recovering() || o.Round() > 0 || o.Primary() == o.Self || covers(o.state.Executed, o.eligibleSeqs) {
		return
	}
	if o.suspectsLeader {
		o.Leave("its turnaround is longer than the round trips allow")
	} else if o.expectedSeqs == nil {
		o.expectedSeqs, o.isMeasuring = o.eligibleSeqs, false
		o.graceTimer.Stop()
		o.graceTimer.Start(o.period)
	}
}

// startTurnaround starts measuring the leader's turnaround. It sends the summary matrix to the leader, unless a
// proposal already covers expectedSeqs.
func (o *Orderer) startTurnaround() {
	if o.expectedSeqs == nil || o.Primary() == o.Self {
		return
	}
	if o.isMeasuring, o.measuringSince = true, o.Env.Now(); o.proposedSeqs == nil ||
		!covers(o.proposedSeqs, o.expectedSeqs) {
		m := o.matrix()
		o.Env.Send(o.Primary(), &m)
	}
}

// endTurnaroundIfCovered ends the turnaround measurement if the given decided sequence numbers cover expectedSeqs. A
// proposal does not end the measurement, because other replicas may have received a different proposal.
func (o *Orderer) endTurnaroundIfCovered(reach []uint64) {
	if o.expectedSeqs != nil && covers(reach, o.expectedSeqs) {
		o.recordTurnaround()
		o.expectedSeqs = nil
	}
}

func (o *Orderer) recordTurnaround() {
	if o.expectedSeqs != nil && o.isMeasuring {
		o.turnarounds[0] = max(o.turnarounds[0], uint64(o.Env.Now().Sub(o.measuringSince)))
	}
}

// recordPreorderDuration records how long one of this replica's batches has waited for a quorum of PO-ACKs. This wait
// is a round trip under load, whereas a PING may fall between two bursts of work. A Byzantine leader cannot lengthen
// the wait, because the correct replicas alone form a quorum.
func (o *Orderer) recordPreorderDuration(b *batch) {
	if b.sentAt > 0 && !b.isPreordered() {
		o.preorderDurations[0] = max(o.preorderDurations[0], uint64(o.Env.Now().Sub(b.sentAt)))
	}
}

// shiftWindow shifts a window of measurements by one period, and returns its maximum before the shift.
func shiftWindow(window []uint64) uint64 {
	longest := slices.Max(window)
	copy(window[1:], window)
	window[0] = 0
	return longest
}

// Period implements phases.Rules. The replica reports its observed and allowed turnarounds, and measures its round
// trips again.
func (o *Orderer) Period() {
	if !o.fetchTimer.Running() {
		o.fetch()
	}
	o.recordTurnaround()
	for _, b := range o.batchesByOrigin[o.Self] {
		o.recordPreorderDuration(b)
	}
	o.peerRoundTrips[o.Self] = 0
	trip := max(kit.KthHighest(o.peerRoundTrips, o.F+1), shiftWindow(o.preorderDurations[:]))
	o.worstTurnarounds[o.Self] = shiftWindow(o.turnarounds[:])
	o.allowedTurnarounds[o.Self] = min(unknownDuration, uint64(4*o.Options.Int("tolerance"))*trip+uint64(o.period))
	if o.Due() || o.Active() || o.kit.Backlog() > 0 {
		o.kit.Broadcast(&Ping{At: int64(o.Env.Now()), View: o.state.View, Worst: o.worstTurnarounds[o.Self], Allowed: o.allowedTurnarounds[o.Self]})
	}
	o.checkTurnaround()
}

// checkTurnaround suspects the leader if the (f+1)th lowest observed turnaround exceeds the (f+1)th highest allowed
// turnaround. Up to f Byzantine replicas therefore cannot move either value beyond the report of a correct replica.
func (o *Orderer) checkTurnaround() {
	o.suspectsLeader = kit.KthHighest(o.worstTurnarounds, o.N-o.F) > kit.KthHighest(o.allowedTurnarounds, o.F+1)
}

// onPing handles PING.
func (o *Orderer) onPing(from protocols.NodeID, m *Ping) {
	o.Env.Send(from, &Pong{m.At})
	if o.allowedTurnarounds[from] = m.Allowed; m.View == o.state.View {
		o.worstTurnarounds[from] = m.Worst
	}
	o.checkTurnaround()
}

// onPong handles PONG.
func (o *Orderer) onPong(from protocols.NodeID, m *Pong) {
	o.peerRoundTrips[from] = min(unknownDuration, uint64(int64(o.Env.Now())-m.At))
	if o.peerRoundTrips[from] < unknownDuration {
		o.Measured(from, time.Duration(o.peerRoundTrips[from]))
	}
}
