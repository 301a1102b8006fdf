// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"time"

	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// propagation is the lane that exchanges PROPAGATE with the other nodes, counts the copies of each request, and stores
// request bodies until they can be pruned.
type propagation struct {
	cfg        *protocols.Config
	env        protocols.Env
	weakQuorum int // f+1
	peers      protocols.Group
	// durable is set if the option "log" enables the write-ahead log.
	durable        bool
	resendInterval time.Duration // minimum wait for copies before a retransmission

	pool   requestPool
	intake intakeState
	outbox outbox
	fetch  fetchState

	newlyReady         readyPost      // requests that became ready in the current handler
	copiesReportedAt   protocols.Time // time of the last copiesArrivingPost
	badSignatureCounts []uint64       // number of invalid client signatures that each peer has propagated

	unprunedBatches []executedPost // executed requests whose bodies are still stored, in slot order
	stableSlot      uint64         // last stable checkpoint
	// restoring is set from a restart until restoredPost arrives. The log is not compacted during that time.
	restoring bool
	// loggedBodies holds the requests that were read from the log, until restoredPost arrives.
	loggedBodies []protocols.Request
}

// outbox batches requests for the next PROPAGATE.
//
// Invariant: between handlers, the timer runs exactly while requests is not empty.
type outbox struct {
	requests    []protocols.Request
	bytes       int
	timer       protocols.TimerID
	minDelay    time.Duration // option propagate_delay
	meanLatency time.Duration // moving average of the time from propagation to execution
}

const (
	timerPropagate  uint32 = 0x0501
	timerResendHave uint32 = 0x0502
	timerIntake     uint32 = 0x0503

	// maxPropagateRequests bounds the requests in one PROPAGATE or FETCH-REQUESTS. A PROPAGATE is also sent as soon as
	// its size reaches maxPropagateBytes.
	maxPropagateRequests = 256
	maxPropagateBytes    = 64 << 10
	maxOpenQueries       = 1 << 14
	// maxRecordRequests and maxRecordBytes bound a BodiesRecord in requests and in bytes.
	maxRecordRequests = 1 << 12
	maxRecordBytes    = 4 << 20
)

func newPropagation(c *protocols.Config) *propagation {
	o := c.Options
	return &propagation{
		cfg: c, weakQuorum: protocols.WeakQuorum(c.F), peers: c.Replicas.Without(c.Self),
		durable: o.Bool("log"), resendInterval: o.Duration("resend"),
		pool: requestPool{
			entries: make(map[protocols.RequestKey]*poolEntry), openByClient: make(map[protocols.NodeID]int),
			doneRequests: make(requestSet),
		},
		intake: intakeState{
			maxOpenRequests: o.Int("pending_max"), targetOpenRequests: 2 * o.Int("pipeline") * o.Int("batch_max"),
			parkedRequests: smr.NewPending(o.Int("pending_max"), clientWindow),
		},
		outbox:             outbox{minDelay: o.Duration("propagate_delay")},
		fetch:              fetchState{queries: make(map[Ident]retryState), lastFetchServedAt: make([]protocols.Time, c.N)},
		badSignatureCounts: make([]uint64, c.N),
	}
}

// Start implements protocols.Node.
func (x *propagation) Start(env protocols.Env, boot protocols.Boot) {
	x.env, x.fetch.budget = env, budget.New(env, x.cfg.N, x.resendInterval)
	for i := range x.fetch.lastFetchServedAt {
		x.fetch.lastFetchServedAt[i] = never
	}
	x.restoring = boot.Kind != protocols.Fresh
	for _, rec := range boot.For(env.Path()).Records {
		if b, ok := rec.Message.(*BodiesRecord); ok {
			x.loggedBodies = append(x.loggedBodies, b.Requests...)
		}
	}
}

// Receive implements protocols.Node.
func (x *propagation) Receive(e *protocols.Envelope, m protocols.Message, _ protocols.Verdicts) {
	if e.Path != x.env.Path() || !e.Local && (!e.From.IsReplica() || int(e.From) >= x.cfg.N) {
		return
	}
	switch m := m.(type) {
	case *Propagate:
		x.onPropagate(int(e.From), m)
	case *Have:
		x.onHave(int(e.From), m)
	case *Fetch:
		x.onFetch(e.From, m)
	case *query:
		x.onQuery(e.From, m)
	case *protocols.Notice:
		x.fetch.onNotice(m)
	case *probePost:
		x.onProbe(m.key, m.round)
	case *requestPost:
		x.onRequest(m.request)
	case *missingRequestsPost:
		x.onMissing(m)
	case *executedPost:
		x.onExecuted(m)
		x.admitParked(0)
	case *stableCheckpointPost:
		x.onStable(m.slot)
	case *snapshotSavedPost:
		x.onSnapshotSaved(m.slot)
	case *restoredPost:
		x.onRestored(m)
	case *throttlePost:
		x.intake.throttled = m.throttled
		x.admitParked(x.intake.parkedRequests.Len())
	}
	x.postReady()
}

// Timeout implements protocols.Node.
func (x *propagation) Timeout(t protocols.Timer) {
	switch t.Kind {
	case timerPropagate:
		x.outbox.timer = 0
		x.flush()
	case timerResendHave:
		x.fetch.resendHaveTimer = 0
		x.resendHave()
	case timerIntake:
		x.intake.timer = 0
		x.admitParked(1 + x.intake.targetOpenRequests/8)
	}
	x.postReady()
}

// storeVerified stores a body with a valid signature, propagates it, and counts this node's copy.
func (x *propagation) storeVerified(id Ident, q *poolEntry, r *protocols.Request) *poolEntry {
	if q == nil {
		q = x.pool.add(id)
	}
	x.pool.setBody(q, r)
	q.sentAt, q.retry.lastAttemptAt = x.env.Now(), x.env.Now()
	x.propagate(q)
	x.fetch.awaitingCopies = append(x.fetch.awaitingCopies, q)
	x.armHaveTimer()
	if q.ordered {
		x.supplyBody(q)
	}
	x.countCopy(q, int(x.cfg.Self))
	return q
}

// countCopy records that a node has the request. At f+1 copies, including this node's, the request becomes ready and is
// dispatched exactly once.
func (x *propagation) countCopy(q *poolEntry, node int) {
	if now := x.env.Now(); !q.copySenders.Has(node) && q.executedSlot == 0 &&
		now.Sub(x.copiesReportedAt) >= x.resendInterval {
		x.copiesReportedAt = now
		x.env.Post(laneMonitor, &copiesArrivingPost{})
	}
	q.copySenders.Add(node)
	if q.ready || q.body == nil || q.copySenders.Len() < x.weakQuorum {
		return
	}
	q.ready = true
	x.fetch.copyDelay = min(max(x.env.Now().Sub(q.sentAt), x.fetch.copyDelay-x.fetch.copyDelay/32),
		maxCopyDelayPeriods*x.resendInterval)
	delete(x.fetch.queries, q.id)
	x.logBody(q)
	x.queueReady(q)
}

// logBody logs a request body once, without a sync. All lanes share one log, so the next vote that depends on the body
// makes it durable.
func (x *propagation) logBody(q *poolEntry) {
	if x.durable && !q.logged {
		q.logged = true
		x.env.LogLazily(&BodiesRecord{Requests: []protocols.Request{*q.body}})
	}
}

// supplyBody passes a body that the master has ordered to the execution lane, even without f+1 copies. The body is
// logged first: a node that signs the end of an epoch must be able to reach it again from its log alone.
func (x *propagation) supplyBody(q *poolEntry) {
	if !q.ready {
		x.logBody(q)
	}
	x.env.Post(laneExecution, &readyPost{idents: []Ident{q.id}, requests: []*protocols.Request{q.body}})
}

// queueReady queues a ready request, which is posted to the execution and monitoring lanes at the end of the current
// handler.
func (x *propagation) queueReady(q *poolEntry) {
	x.newlyReady.idents, x.newlyReady.requests = append(x.newlyReady.idents, q.id), append(x.newlyReady.requests, q.body)
}

func (x *propagation) postReady() {
	if len(x.newlyReady.idents) > 0 {
		m := x.newlyReady
		x.newlyReady = readyPost{}
		x.env.Post(laneExecution, &m)
		x.env.Post(laneMonitor, &m)
	}
}

// propagate puts a request into the next PROPAGATE.
func (x *propagation) propagate(q *poolEntry) {
	x.outbox.requests = append(x.outbox.requests, *q.body)
	x.outbox.bytes += len(q.body.Op) + len(q.body.Auth)
	if len(x.outbox.requests) >= maxPropagateRequests || x.outbox.bytes >= maxPropagateBytes {
		x.flush()
	} else if x.outbox.timer == 0 {
		x.outbox.timer = x.env.SetTimer(x.batchDelay(), timerPropagate, 0)
	}
}

// batchDelayDivisor limits the batching delay of PROPAGATE to the mean request latency divided by this number.
const batchDelayDivisor = 32

// batchDelay returns how long the next PROPAGATE collects requests. A longer wait helps only if more requests are
// likely to arrive during it. By Little's law, this is the case once the number of open requests reaches
// batchDelayDivisor.
func (x *propagation) batchDelay() time.Duration {
	if x.pool.openCount < batchDelayDivisor {
		return x.outbox.minDelay
	}
	return max(x.outbox.minDelay, min(x.outbox.meanLatency/batchDelayDivisor, x.resendInterval/8))
}

func (x *propagation) flush() {
	x.env.CancelTimer(x.outbox.timer)
	x.outbox.timer = 0
	if len(x.outbox.requests) > 0 {
		x.env.Multicast(x.peers, &Propagate{Requests: x.outbox.requests})
		x.outbox.requests, x.outbox.bytes = nil, 0
	}
}

// onPropagate handles PROPAGATE (step 2). It counts the sender's copy of each request, and verifies and propagates new
// requests. A sender that repeats a request, as after a restart, lacks copies and is answered with HAVE-REQUESTS.
func (x *propagation) onPropagate(from int, m *Propagate) {
	var again []Ident
	for i := range m.Requests {
		r := &m.Requests[i]
		if !r.Client.IsClient() || len(r.Ident) != 0 || !r.Signed || x.pool.doneRequests.has(r.Key()) {
			continue
		}
		id := ident(r, x.env.Auth())
		q := x.pool.get(id)
		if q == nil && !x.hasCapacity(r.Client) {
			if _, asked := x.fetch.queries[id]; !asked { // only requests that an instance needs may exceed the limit
				continue
			}
		}
		if q == nil || q.body == nil {
			if !validSignature(x.env, r) {
				// An invalid signature is the fault of the forwarding node, not of the client.
				x.reportBadSignature(from)
				continue
			}
			q = x.storeVerified(id, q, r)
		} else if q.copySenders.Has(from) && len(again) < maxPropagateRequests {
			again = append(again, id)
		}
		x.countCopy(q, from)
	}
	if len(again) > 0 {
		x.env.Send(protocols.NodeID(from), &Have{Again: true, Idents: again})
	}
}

func (x *propagation) reportBadSignature(from int) {
	// Report only at powers of two.
	if x.badSignatureCounts[from]++; x.badSignatureCounts[from]&(x.badSignatureCounts[from]-1) == 0 {
		x.env.Emit(protocols.Event{
			Kind: protocols.EventSuspect, Peer: protocols.NodeID(from), Seq: x.badSignatureCounts[from],
			Note: "forwards requests with bad signatures",
		})
	}
}

// Bounds implements protocols.Bounded.
func (x *propagation) Bounds(dst []protocols.Bound) []protocols.Bound {
	return append(dst,
		protocols.Bound{
			Quantity: "open queries for missing requests", Value: uint64(len(x.fetch.queries)), Max: maxOpenQueries,
		},
		protocols.Bound{
			Quantity: "requests that wait for the execution or the link", Value: uint64(x.intake.parkedRequests.Len()),
			Max: uint64(x.intake.maxOpenRequests),
		},
	)
}
