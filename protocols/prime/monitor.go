// SPDX-License-Identifier: Apache-2.0

package prime

import (
	"math"
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/kit"
)

// unknown is a time in ns that nobody has measured.
const unknown = math.MaxInt64 / 4096

// monitor watches the turnaround of the leader. All times are in ns.
type monitor struct {
	trips []uint64 // the last round trip to each replica
	// What each replica has said of the present view.
	worst, allowed []uint64
	suspects       bool
	// The longest turnaround, and the longest pre-ordering of an own batch, in this period and the ones before.
	turnarounds [2]uint64
	preorders   [4]uint64

	// target is what this replica waits for the leader to cover; it measures since then, if challenged.
	target     []uint64
	challenged bool
	since      protocols.Time
	grace      *kit.Timer
	offered    []uint64 // what the last proposal covers
}

func newMonitor(n int) monitor {
	return monitor{trips: slices.Repeat([]uint64{unknown}, n), worst: make([]uint64, n), allowed: slices.Repeat([]uint64{unknown}, n)}
}

func (o *Orderer) forgetLeader() {
	clear(o.worst)
	clear(o.turnarounds[:])
	o.suspects, o.target, o.challenged = false, nil, false
}

// watchLeader begins to wait when the summaries have news, and leaves a leader that is too slow.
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

// challenge begins to measure. It sends the leader the matrix, unless a proposal shows that it has as much.
func (o *Orderer) challenge() {
	if o.target == nil || o.Primary() == o.Self {
		return
	}
	if o.challenged, o.since = true, o.Env.Now(); o.offered == nil || !covers(o.offered, o.target) {
		m := o.matrix()
		o.Env.Send(o.Primary(), &m)
	}
}

// covered ends the wait if a decision reaches far enough. A proposal does not: the others may have got another one.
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

// timeBatch records how long an own batch has waited for a quorum of PO-ACKs. That is a round trip under the current load,
// which a PING between two bursts of work misses. The correct replicas are a quorum, so the leader cannot lengthen it.
func (o *Orderer) timeBatch(b *batch) {
	if b.sentAt > 0 && !b.done() {
		o.preorders[0] = max(o.preorders[0], uint64(o.Env.Now().Sub(b.sentAt)))
	}
}

// age begins the next period of a window of measurements, and returns the longest one.
func age(window []uint64) uint64 {
	longest := slices.Max(window)
	copy(window[1:], window)
	window[0] = 0
	return longest
}

// Period implements phases.Rules: the replica tells what it has seen and would allow, and measures its round trips anew.
func (o *Orderer) Period() {
	if !o.patience.Running() {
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
	o.judgeLeader()
}

// judgeLeader compares the (f+1)th lowest turnaround with the (f+1)th highest that is allowed. f liars can move neither beyond what a correct replica said.
func (o *Orderer) judgeLeader() {
	o.suspects = kit.KthHighest(o.worst, o.N-o.F) > kit.KthHighest(o.allowed, o.F+1)
}

// onPing handles PING.
func (o *Orderer) onPing(from protocols.NodeID, m *Ping) {
	o.Env.Send(from, &Pong{m.At})
	if o.allowed[from] = m.Allowed; m.View == o.state.View {
		o.worst[from] = m.Worst
	}
	o.judgeLeader()
}

// onPong handles PONG.
func (o *Orderer) onPong(from protocols.NodeID, m *Pong) {
	o.trips[from] = min(unknown, uint64(int64(o.Env.Now())-m.At))
	if o.trips[from] < unknown {
		o.Measured(from, time.Duration(o.trips[from]))
	}
}
