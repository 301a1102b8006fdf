// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"time"

	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/internal/consensus/edge"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// propagation is the lane that exchanges PROPAGATE with the other nodes, counts the nodes that have propagated each
// request, and stores request bodies until they can be pruned.
type propagation struct {
	cfg        *protocols.Config
	env        protocols.Env
	weakQuorum int // f+1
	peers      protocols.Group
	// durable is set if the option "log" enables the write-ahead log.
	durable        bool
	resendInterval time.Duration // minimum wait for the peers' PROPAGATE messages before a retransmission

	pool          requestPool
	intake        intakeState
	outbox        outbox
	fetch         fetchState
	announcements announceState

	newlyReady         readyPost      // requests that became ready in the current handler
	progressReportedAt protocols.Time // time of the last propagationProgressPost
	badSignatureCounts []uint64       // number of invalid client signatures that each peer has propagated

	unprunedBatches []executedPost // executed requests whose bodies are still stored, in slot order
	stableSlot      uint64         // last stable checkpoint
	// nextSupersededScanAt is the earliest time for the next scan of pruneSuperseded.
	nextSupersededScanAt protocols.Time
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
	timerWantBodies uint32 = 0x0504

	// maxRequestsPerPropagate bounds the requests in one PROPAGATE or FETCH-REQUESTS. A PROPAGATE is also sent as soon
	// as its size reaches maxPropagateBytes, with one exception; see propagate.
	maxRequestsPerPropagate = 256
	maxPropagateBytes       = 64 << 10
	maxOpenQueries          = 1 << 14
	// maxRequestsPerRecord and maxRecordBytes bound a BodiesRecord in requests and in bytes.
	maxRequestsPerRecord = 1 << 12
	maxRecordBytes       = 4 << 20
)

func newPropagation(c *protocols.Config) *propagation {
	o := c.Options
	return &propagation{
		cfg: c, weakQuorum: protocols.WeakQuorum(c.F), peers: c.Replicas.Without(c.Self),
		durable: o.Bool("log"), resendInterval: o.Duration("resend"),
		pool: requestPool{
			entries: make(map[protocols.RequestKey]*poolEntry), openByClient: make(map[protocols.NodeID]int),
			doneRequests: make(requestSet), executedRequests: make(requestSet),
		},
		intake: intakeState{
			maxOpenRequests: o.Int("pending_max"), targetOpenRequests: 2 * o.Int("pipeline") * o.Int("batch_max"),
			parkedRequests: smr.NewPending(o.Int("pending_max"), clientWindow),
		},
		outbox:             outbox{minDelay: o.Duration("propagate_delay")},
		fetch:              fetchState{queries: make(map[Ident]retryState), lastFetchServedAt: make([]protocols.Time, c.N)},
		badSignatureCounts: make([]uint64, c.N),
		announcements: announceState{
			enabled: edge.On(o), bodyWait: maxBodyWait(c),
			fetchDebt: make([]int, c.N), held: make([][]*heldAnnouncement, c.N),
			askedPeers: make(map[protocols.RequestKey]smr.Bitset), equivocators: make(map[protocols.NodeID]bool),
		},
	}
}

// Start implements protocols.Node.
func (x *propagation) Start(env protocols.Env, boot protocols.Boot) {
	x.env, x.fetch.responseBudget = env, budget.New(env, x.cfg.N, x.resendInterval)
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
	case *announce:
		x.onAnnounce(int(e.From), m)
	case *wantBodies:
		x.onWantBodies(e.From, m)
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
		x.announcements.hasNewBody = x.announcements.enabled // even if the request was parked
	case *missingRequestsPost:
		x.onMissingRequests(m)
	case *executedPost:
		x.onExecuted(m)
		x.admitParked(0)
	case *stableCheckpointPost:
		x.onStableCheckpoint(m.slot)
	case *snapshotSavedPost:
		x.onSnapshotSaved(m.slot)
	case *restoredPost:
		x.onRestored(m)
	case *slowMasterPost:
		x.announcements.suspendedUntil = m.until
	case *bodyWaitPost:
		x.announcements.bodyWait = m.wait
	case *throttlePost:
		x.intake.throttled = m.throttled
		x.admitParked(x.intake.parkedRequests.Len())
	}
	x.recheckAnnouncements()
	x.postReadyRequests()
}

// Timeout implements protocols.Node.
func (x *propagation) Timeout(t protocols.Timer) {
	switch t.Kind {
	case timerPropagate:
		x.outbox.timer = 0
		x.flushOutbox()
	case timerResendHave:
		x.fetch.resendHaveTimer = 0
		x.resendHave()
	case timerIntake:
		x.intake.timer = 0
		x.admitParked(1 + x.intake.targetOpenRequests/8)
	case timerWantBodies:
		x.onBodyWaitTimeout(t.Arg)
	}
	x.recheckAnnouncements()
	x.postReadyRequests()
}

// storeVerifiedRequest stores and propagates a request with a valid signature. This node counts as one of the f+1 nodes
// that must propagate it.
func (x *propagation) storeVerifiedRequest(id Ident, q *poolEntry, r *protocols.Request) *poolEntry {
	if q == nil {
		q = x.pool.add(id)
	}
	if x.announcements.enabled {
		x.noteBody(q)
	}
	x.pool.setBody(q, r)
	q.sentAt, q.retry.lastAttemptAt = x.env.Now(), x.env.Now()
	x.propagate(q)
	x.fetch.awaitingPropagates = append(x.fetch.awaitingPropagates, q)
	x.armHaveTimer()
	if q.ordered {
		x.passBodyToExecution(q)
	}
	x.countPropagate(q, int(x.cfg.Self))
	return q
}

// countPropagate records that a node has propagated the request. Once f+1 nodes, including this one, have done so, the
// request becomes ready and is dispatched exactly once.
func (x *propagation) countPropagate(q *poolEntry, node int) {
	if now := x.env.Now(); !q.propagatedBy.Has(node) && q.executedSlot == 0 &&
		now.Sub(x.progressReportedAt) >= x.resendInterval {
		x.progressReportedAt = now
		x.env.Post(laneMonitor, &propagationProgressPost{})
	}
	q.propagatedBy.Add(node)
	if q.ready || q.body == nil || q.propagatedBy.Len() < x.weakQuorum {
		return
	}
	q.ready = true
	x.fetch.recentPropagationDelay = min(
		max(x.env.Now().Sub(q.sentAt), x.fetch.recentPropagationDelay-x.fetch.recentPropagationDelay/32),
		maxResendIntervalsToAwaitPeers*x.resendInterval,
	)
	delete(x.fetch.queries, q.id)
	x.logBody(q)
	x.queueReadyRequest(q)
}

// logBody logs a request body once, without a sync. All lanes share one log, so the next vote that depends on the body
// makes it durable.
func (x *propagation) logBody(q *poolEntry) {
	if x.durable && !q.logged {
		q.logged = true
		x.env.LogLazily(&BodiesRecord{Requests: []protocols.Request{*q.body}})
	}
}

// passBodyToExecution posts the body of a request that the master has ordered to the execution lane, even if fewer than
// f+1 nodes have propagated it. It logs the body first, because a node that signs an epoch's final state must be able
// to rebuild that state from its own log.
func (x *propagation) passBodyToExecution(q *poolEntry) {
	if !q.ready {
		x.logBody(q)
	}
	x.env.Post(laneExecution, &readyPost{idents: []Ident{q.id}, requests: []*protocols.Request{q.body}})
}

// queueReadyRequest queues a ready request, which is posted to the execution and monitoring lanes at the end of the
// current handler.
func (x *propagation) queueReadyRequest(q *poolEntry) {
	x.newlyReady.idents, x.newlyReady.requests = append(x.newlyReady.idents, q.id), append(x.newlyReady.requests, q.body)
}

func (x *propagation) postReadyRequests() {
	if len(x.newlyReady.idents) > 0 {
		m := x.newlyReady
		x.newlyReady = readyPost{}
		x.env.Post(laneExecution, &m)
		x.env.Post(laneMonitor, &m)
	}
}

// propagate puts a request into the next PROPAGATE.
//
// A request that fills a PROPAGATE alone still waits for the timer. If a client has omitted a primary, the request is
// ready there as soon as a peer forwards it. The primary's PRE-PREPARE would otherwise queue behind n-1 copies of the
// body, and its instance would appear slow.
func (x *propagation) propagate(q *poolEntry) {
	if x.outbox.bytes >= maxPropagateBytes {
		x.flushOutbox()
	}
	size := len(q.body.Op) + len(q.body.Auth)
	x.outbox.requests = append(x.outbox.requests, *q.body)
	x.outbox.bytes += size
	fillsAlone := size >= maxPropagateBytes
	if len(x.outbox.requests) >= maxRequestsPerPropagate || x.outbox.bytes >= maxPropagateBytes && !fillsAlone {
		x.flushOutbox()
	} else if x.outbox.timer == 0 {
		x.outbox.timer = x.env.SetTimer(x.batchDelay(), timerPropagate, 0)
	}
}

// batchDelayDivisor limits the batching delay of PROPAGATE to the mean request latency divided by this number.
const batchDelayDivisor = 32

// batchDelay returns how long this node collects requests before it sends the next PROPAGATE.
//
// Under load it waits for up to 1/batchDelayDivisor of the mean request latency. By Little's law, another request is
// expected within that time only if at least batchDelayDivisor requests are open. With fewer open requests, waiting
// would not help, so the node uses the minimum delay.
func (x *propagation) batchDelay() time.Duration {
	if x.pool.openCount < batchDelayDivisor {
		return x.outbox.minDelay
	}
	return max(x.outbox.minDelay, min(x.outbox.meanLatency/batchDelayDivisor, x.resendInterval/8))
}

func (x *propagation) flushOutbox() {
	x.env.CancelTimer(x.outbox.timer)
	x.outbox.timer = 0
	switch {
	case len(x.outbox.requests) == 0:
	case x.announcements.enabled:
		x.sendAnnounce(x.outbox.requests)
	default:
		x.env.Multicast(x.peers, &Propagate{Requests: x.outbox.requests})
	}
	x.outbox.requests, x.outbox.bytes = nil, 0
}

// onPropagate handles PROPAGATE (step 2). It records that the sender has each request, and verifies and propagates the
// new requests. A sender that propagates a request again, as after a restart, is still waiting for f+1 nodes to confirm
// it, so this node answers with HAVE-REQUESTS.
func (x *propagation) onPropagate(from int, m *Propagate) {
	var again []Ident
	for i := range m.Requests {
		r := &m.Requests[i]
		if !r.Client.IsClient() || len(r.Ident) != 0 || !r.Signed || x.pool.doneRequests.has(r.Key()) {
			continue
		}
		id := ident(r, x.env.Auth())
		q := x.pool.get(id)
		if q == nil && x.pool.executedRequests.has(r.Key()) {
			continue
		}
		if q == nil && !x.hasCapacity(r.Client) {
			// The pool is full. Accept the request only if this node has queried its peers for it, because an instance
			// then needs it.
			if _, asked := x.fetch.queries[id]; !asked {
				continue
			}
		}
		if q == nil || q.body == nil {
			if !validSignature(x.env, r) {
				// An invalid signature is the fault of the forwarding node, not of the client.
				x.reportBadSignature(from)
				continue
			}
			q = x.storeVerifiedRequest(id, q, r)
		} else if q.propagatedBy.Has(from) && len(again) < maxRequestsPerPropagate {
			again = append(again, id)
		}
		x.countPropagate(q, from)
	}
	if len(again) > 0 {
		x.env.Send(protocols.NodeID(from), &Have{Again: true, Idents: again})
	}
}

func (x *propagation) reportBadSignature(from int) {
	// To limit the number of events, report only a peer's 1st, 2nd, 4th, 8th, ... invalid signature.
	x.badSignatureCounts[from]++
	if x.badSignatureCounts[from]&(x.badSignatureCounts[from]-1) == 0 {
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
