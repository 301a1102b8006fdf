// SPDX-License-Identifier: Apache-2.0

package contention

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/protocols"
)

// Order observes the order in which requests reach the replicas. It compares each request that is sent to several
// replicas with up to maxBefore earlier requests of other clients.
//
// If requests are addressed to an instance, that instance ends at its first divergence, so its later requests are not
// counted. Neither are requests that an instance merely answers again from its initial history.
type Order struct {
	from, to protocols.Time
	expected *Divergence // nil if the links are not alike

	arrivals     []uint32 // the number of requests that each replica has received
	open         map[message]*request
	sent         []*request // in the order of sending
	next         int        // the index in sent of the next request to compare
	last         map[protocols.NodeID]*request
	instances    []uint64 // the current instance of each replica
	lastDiverged uint64   // the latest instance with a divergence
	counted      int64
	differ       int64
	sum          float64
}

// maxBefore is the number of earlier requests that each request is compared with. maxOpen limits the requests that
// await delivery; beyond it, the oldest is compared using its arrivals so far.
const (
	maxBefore = 8
	maxOpen   = 4096
)

// settleTime is how long the comparison of a request waits for its instance to execute it.
const settleTime = time.Second

type message struct {
	client protocols.NodeID
	number uint64
}

type request struct {
	message
	at          protocols.Time
	tag         protocols.Tag
	round       protocols.Round // View is the addressed instance, or 0
	executed    bool            // the instance executed it
	missing     int
	arrivalRank []uint32 // the position in each replica's arrival order, from 1; 0 until it arrives
}

// NewOrder observes n replicas and counts requests that are sent between two times. expected
// may be nil.
func NewOrder(n int, from, to protocols.Time, expected *Divergence) *Order {
	return &Order{
		from: from, to: to, expected: expected, arrivals: make([]uint32, n),
		open: make(map[message]*request), last: make(map[protocols.NodeID]*request), instances: make([]uint64, n),
	}
}

// Observe implements protocols.Observer.
func (o *Order) Observe(_ protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	if ev.Path != "" || !node.IsReplica() || int(node) >= len(o.instances) {
		return
	}
	switch ev.Kind {
	case protocols.EventProtocol:
		if b, ok := ev.Numbers.(protocols.InstanceBegun); ok {
			o.instances[node] = b.Instance
		}
	case protocols.EventExecuted:
		if r := o.last[ev.Client]; r != nil && r.round.Seq == ev.Timestamp && r.round.View == o.instances[node] {
			r.executed = true
		}
	}
}

// Request implements protocols.RequestObserver.
func (o *Order) Request(ev *protocols.RequestEvent) {
	key := message{ev.Client, ev.Message}
	if ev.Replica == protocols.Nobody {
		o.send(key, ev)
	} else if r := o.open[key]; r != nil && int(ev.Replica) < len(r.arrivalRank) && r.arrivalRank[ev.Replica] == 0 {
		o.arrivals[ev.Replica]++
		r.arrivalRank[ev.Replica] = o.arrivals[ev.Replica]
		if r.missing--; r.missing == 0 {
			delete(o.open, key)
		}
	}
	for o.next < len(o.sent) {
		r := o.sent[o.next]
		early := r.missing > 0 || r.round.View > 0 && !r.executed && ev.Now.Sub(r.at) < settleTime
		if r.at >= ev.Now || early && len(o.sent)-o.next <= maxOpen {
			break
		}
		o.compare(o.next)
		o.next++
	}
	if o.next > 1024 { // keep the last few for comparison with future requests
		o.sent = append(o.sent[:0], o.sent[o.next-2*maxBefore:]...)
		o.next = 2 * maxBefore
	}
}

// send records a request, unless it is a retransmission or goes to a single replica.
func (o *Order) send(key message, ev *protocols.RequestEvent) {
	if old := o.last[ev.Client]; old != nil && old.round == ev.Round {
		return
	}
	r := &request{message: key, at: ev.At, tag: ev.Type.Tag, round: ev.Round, missing: ev.Copies}
	o.last[ev.Client] = r
	if ev.Copies < 2 {
		return
	}
	r.arrivalRank = make([]uint32, len(o.arrivals))
	o.open[key] = r
	i := len(o.sent)
	for i > o.next && o.sent[i-1].at > r.at { // hosts may be ahead of each other
		i--
	}
	o.sent = slices.Insert(o.sent, i, r)
}

// compare checks request i for divergence from earlier requests of other clients, and updates the counts.
func (o *Order) compare(i int) {
	r := o.sent[i]
	if r.missing > 0 {
		delete(o.open, r.message)
	}
	if r.round.View > 0 && (!r.executed || r.round.View <= o.lastDiverged) {
		return
	}
	before, differ, same := 0, false, 1.0
	for k := i - 1; k >= 0 && before < maxBefore; k-- {
		a := o.sent[k]
		if a.client == r.client || a.tag != r.tag || a.round.View != r.round.View || a.executed != r.executed {
			continue
		}
		before++
		differ = differ || ordersDiffer(a, r)
		if o.expected != nil {
			same *= 1 - o.expected.At(r.at.Sub(a.at))
		}
	}
	if differ {
		o.lastDiverged = r.round.View
	}
	if r.at < o.from || r.at >= o.to {
		return
	}
	o.counted++
	o.sum += 1 - same
	if differ {
		o.differ++
	}
}

// ordersDiffer reports whether two replicas got two requests in different orders.
func ordersDiffer(a, b *request) bool {
	first, second := false, false
	for i := range a.arrivalRank {
		if a.arrivalRank[i] == 0 || b.arrivalRank[i] == 0 {
			continue
		}
		if a.arrivalRank[i] < b.arrivalRank[i] {
			first = true
		} else {
			second = true
		}
	}
	return first && second
}

// Finish implements protocols.Observer.
func (o *Order) Finish(protocols.Time) []protocols.Violation {
	for ; o.next < len(o.sent); o.next++ {
		o.compare(o.next)
	}
	return nil
}

// Report fills in the order divergence. It leaves it unset if no request went to several replicas.
func (o *Order) Report(r *result.Contention) {
	r.Requests = o.counted
	if o.counted == 0 {
		return
	}
	share := result.FixedRatio(o.differ, o.counted)
	r.Divergence = &share
	if o.expected != nil {
		expected := result.Fixed(o.sum / float64(o.counted) * 1e6)
		r.Expected = &expected
	}
}
