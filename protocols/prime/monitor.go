// SPDX-License-Identifier: Apache-2.0

package prime

import (
	"math"
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/kit"
)

// unknown is the placeholder for a duration that has not been measured, in ns.
const unknown = math.MaxInt64 / 4096

// monitor watches the turnaround of the leader. All times are in ns.
type monitor struct {
	trips []uint64 // the last round trip to each replica
	// The turnarounds that each replica has reported for the current view.
	worst, allowed []uint64
	suspects       bool
	// The longest turnaround, and the longest pre-ordering of one of this replica's batches, in the current period and in
	// each preceding period.
	turnarounds [2]uint64
	preorders   [4]uint64

	// target holds the sequence numbers that this replica expects the leader to order. Once challenged is set, the
	// turnaround is measured from the time in since.
	target     []uint64
	challenged bool
	since      protocols.Time
	grace      *kit.Timer
	offered    []uint64 // the sequence numbers that the last proposal covers
}

func newMonitor(n int) monitor {
	return monitor{trips: slices.Repeat([]uint64{unknown}, n), worst: make([]uint64, n), allowed: slices.Repeat([]uint64{unknown}, n)}
}

func (o *Orderer) resetTurnarounds() {
	clear(o.worst)
	clear(o.turnarounds[:])
	o.suspects, o.target, o.challenged = false, nil, false
}

// watchLeader starts waiting for the leader when new batches become eligible, and leaves the view if the leader is too
// slow.
func (o *Orderer) watchLeader() {
	if o.kit.Recovering() || o.Round() > 0 || o.Primary() == o.Self || covers(o.state.Executed, o.reach) {
		return
	}
	if o.suspects {
		o.Leave("its turnaround is longer than the round trips allow")
	} else if o.target == nil {
		o.target, o.challenged = o.reach, false
		o.grace.Stop()
		o.grace.Start(o.period)
	}
}

// challenge starts a turnaround measurement. It sends the matrix to the leader, unless a proposal already covers the
// target.
func (o *Orderer) challenge() {
	if o.target == nil || o.Primary() == o.Self {
		return
	}
	if o.challenged, o.since = true, o.Env.Now(); o.offered == nil || !covers(o.offered, o.target) {
		m := o.matrix()
		o.Env.Send(o.Primary(), &m)
	}
}

// covered ends the measurement if a decision covers the target. A proposal is not enough, because the others may have
// received a different proposal.
func (o *Orderer) covered(reach []uint64) {
	if o.target != nil && covers(reach, o.target) {
		o.measure()
		o.target = nil
	}
}

func (o *Orderer) measure() {
	if o.target != nil && o.challenged {
		o.turnarounds[0] = max(o.turnarounds[0], uint64(o.Env.Now().Sub(o.since)))
	}
}

// timeBatch records how long one of this replica's batches has waited for a quorum of PO-ACKs. That is a round trip
// under the current load, which a PING between two bursts of work misses. The correct replicas form a quorum, so the
// leader cannot lengthen it.
func (o *Orderer) timeBatch(b *batch) {
	if b.sentAt > 0 && !b.done() {
		o.preorders[0] = max(o.preorders[0], uint64(o.Env.Now().Sub(b.sentAt)))
	}
}

// age shifts a window of measurements by one period, and returns its maximum before the shift.
func age(window []uint64) uint64 {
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
	o.measure()
	for _, b := range o.streams[o.Self] {
		o.timeBatch(b)
	}
	o.trips[o.Self] = 0
	trip := max(kit.KthHighest(o.trips, o.F+1), age(o.preorders[:]))
	o.worst[o.Self] = age(o.turnarounds[:])
	o.allowed[o.Self] = min(unknown, uint64(4*o.Options.Int("tolerance"))*trip+uint64(o.period))
	if o.Due() || o.Active() || o.kit.Backlog() > 0 {
		o.kit.Broadcast(&Ping{At: int64(o.Env.Now()), View: o.state.View, Worst: o.worst[o.Self], Allowed: o.allowed[o.Self]})
	}
	o.checkTurnaround()
}

// checkTurnaround suspects the leader if the (f+1)th lowest observed turnaround exceeds the (f+1)th highest allowed
// turnaround. f Byzantine replicas cannot move either value beyond the report of a correct replica.
func (o *Orderer) checkTurnaround() {
	o.suspects = kit.KthHighest(o.worst, o.N-o.F) > kit.KthHighest(o.allowed, o.F+1)
}

// onPing handles PING.
func (o *Orderer) onPing(from protocols.NodeID, m *Ping) {
	o.Env.Send(from, &Pong{m.At})
	if o.allowed[from] = m.Allowed; m.View == o.state.View {
		o.worst[from] = m.Worst
	}
	o.checkTurnaround()
}

// onPong handles PONG.
func (o *Orderer) onPong(from protocols.NodeID, m *Pong) {
	o.trips[from] = min(unknown, uint64(int64(o.Env.Now())-m.At))
	if o.trips[from] < unknown {
		o.Measured(from, time.Duration(o.trips[from]))
	}
}
