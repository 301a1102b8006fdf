// SPDX-License-Identifier: Apache-2.0

package contention

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/internal/tally"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/protocols"
)

// Order observes the order in which requests reach the replicas. It compares each request that is sent to several
// replicas with up to maxPredecessors earlier requests of other clients.
//
// In a composed protocol, each request is addressed to one protocol instance. An instance aborts at the first
// divergence, so later requests to that instance are not counted. A request is not counted either if an earlier
// instance executed it, and the addressed instance only repeats the answer from its initial history.
type Order struct {
	spans              tally.Spans[orderCounts]
	expectedDivergence *Divergence // nil unless all links have the same delay distribution

	arrivalCounts        []uint32 // the number of requests that each replica has received
	inFlight             map[requestKey]*request
	sent                 []*request // in the order of sending
	nextToCompare        int        // the index in sent of the next request to compare
	lastByClient         map[protocols.NodeID]*request
	instanceByReplica    []uint64 // the current instance of each replica
	lastDivergedInstance uint64   // the latest instance with a divergence
}

type orderCounts struct {
	numRequests      int64
	numDiverged      int64
	expectedDiverged float64
}

// maxPredecessors is the number of earlier requests that each request is compared with. maxInFlight limits the requests
// that await delivery; beyond that limit, the oldest request is compared early, using only the replicas that it has
// reached so far.
const (
	maxPredecessors = 8
	maxInFlight     = 4096
)

// maxExecutionWait is the maximum time to wait for a protocol instance to execute a request, before the request's
// arrival order is checked.
const maxExecutionWait = time.Second

type requestKey struct {
	client protocols.NodeID
	number uint64
}

type request struct {
	requestKey
	sentAt            protocols.Time
	tag               protocols.Tag
	round             protocols.Round // View is the addressed instance, or 0
	executed          bool            // the addressed instance has executed the request
	undeliveredCopies int
	arrivalRank       []uint32 // the position in each replica's arrival order, from 1; 0 until it arrives
}

// NewOrder returns an Order for n replicas, which counts the requests that are sent between the two given times. The
// argument "expected" predicts the divergence, and may be nil.
func NewOrder(n int, from, to protocols.Time, expected *Divergence) *Order {
	return &Order{
		spans: tally.New[orderCounts](from, to), expectedDivergence: expected, arrivalCounts: make([]uint32, n),
		inFlight: make(map[requestKey]*request), lastByClient: make(map[protocols.NodeID]*request),
		instanceByReplica: make([]uint64, n),
	}
}

// MoveWindow is like [Meter.MoveWindow].
func (o *Order) MoveWindow(from, to, standby protocols.Time) { o.spans.Move(from, to, standby) }

// Observe implements protocols.Observer.
func (o *Order) Observe(_ protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	if ev.Path != "" || !node.IsReplica() || int(node) >= len(o.instanceByReplica) {
		return
	}
	switch ev.Kind {
	case protocols.EventProtocol:
		if b, ok := ev.Numbers.(protocols.InstanceBegun); ok {
			o.instanceByReplica[node] = b.Instance
		}
	case protocols.EventExecuted:
		if r := o.lastByClient[ev.Client]; r != nil && r.round.Seq == ev.Timestamp &&
			r.round.View == o.instanceByReplica[node] {
			r.executed = true
		}
	}
}

// Request implements protocols.RequestObserver.
func (o *Order) Request(ev *protocols.RequestEvent) {
	key := requestKey{ev.Client, ev.Message}
	if ev.Replica == protocols.Nobody {
		o.recordSend(key, ev)
	} else if r := o.inFlight[key]; r != nil && int(ev.Replica) < len(r.arrivalRank) && r.arrivalRank[ev.Replica] == 0 {
		o.arrivalCounts[ev.Replica]++
		r.arrivalRank[ev.Replica] = o.arrivalCounts[ev.Replica]
		if r.undeliveredCopies--; r.undeliveredCopies == 0 {
			delete(o.inFlight, key)
		}
	}
	for o.nextToCompare < len(o.sent) {
		r := o.sent[o.nextToCompare]
		early := r.undeliveredCopies > 0 || r.round.View > 0 && !r.executed && ev.Now.Sub(r.sentAt) < maxExecutionWait
		if r.sentAt >= ev.Now || early && len(o.sent)-o.nextToCompare <= maxInFlight {
			break
		}
		o.compareWithPredecessors(o.nextToCompare)
		o.nextToCompare++
	}
	if o.nextToCompare > 1024 { // drop compared requests, except a few that future requests are compared with
		o.sent = append(o.sent[:0], o.sent[o.nextToCompare-2*maxPredecessors:]...)
		o.nextToCompare = 2 * maxPredecessors
	}
}

// recordSend records a request, unless it is a retransmission or goes to a single replica.
func (o *Order) recordSend(key requestKey, ev *protocols.RequestEvent) {
	if old := o.lastByClient[ev.Client]; old != nil && old.round == ev.Round {
		return
	}
	r := &request{requestKey: key, sentAt: ev.At, tag: ev.Type.Tag, round: ev.Round, undeliveredCopies: ev.Copies}
	o.lastByClient[ev.Client] = r
	if ev.Copies < 2 {
		return
	}
	r.arrivalRank = make([]uint32, len(o.arrivalCounts))
	o.inFlight[key] = r
	i := len(o.sent)
	for i > o.nextToCompare && o.sent[i-1].sentAt > r.sentAt { // send events of different hosts may be reported out of time order
		i--
	}
	o.sent = slices.Insert(o.sent, i, r)
}

// compareWithPredecessors checks request i for divergence from earlier requests of other clients, and updates the
// counts.
func (o *Order) compareWithPredecessors(i int) {
	r := o.sent[i]
	if r.undeliveredCopies > 0 {
		delete(o.inFlight, r.requestKey)
	}
	if r.round.View > 0 && (!r.executed || r.round.View <= o.lastDivergedInstance) {
		return
	}
	before, differ, same := 0, false, 1.0
	for k := i - 1; k >= 0 && before < maxPredecessors; k-- {
		a := o.sent[k]
		if a.client == r.client || a.tag != r.tag || a.round.View != r.round.View || a.executed != r.executed {
			continue
		}
		before++
		differ = differ || ordersDiffer(a, r)
		if o.expectedDivergence != nil {
			same *= 1 - o.expectedDivergence.At(r.sentAt.Sub(a.sentAt))
		}
	}
	if differ {
		o.lastDivergedInstance = r.round.View
	}
	for k := range o.spans {
		if s := &o.spans[k]; s.Contains(r.sentAt) {
			s.Counts.numRequests++
			s.Counts.expectedDiverged += 1 - same
			if differ {
				s.Counts.numDiverged++
			}
		}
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
	for ; o.nextToCompare < len(o.sent); o.nextToCompare++ {
		o.compareWithPredecessors(o.nextToCompare)
	}
	return nil
}

// Report fills in the order divergence of r. The divergence stays unset if no request went to several replicas.
func (o *Order) Report(r *result.Contention) {
	c := o.spans.Window().Counts
	r.Requests = c.numRequests
	if c.numRequests == 0 {
		return
	}
	share := result.FixedRatio(c.numDiverged, c.numRequests)
	r.Divergence = &share
	if o.expectedDivergence != nil {
		expected := result.Fixed(c.expectedDiverged / float64(c.numRequests) * 1e6)
		r.Expected = &expected
	}
}
