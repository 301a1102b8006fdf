// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// This file recovers from lost PROPAGATE messages. A missing message is usually just delayed, and a timer cannot
// distinguish delay from loss. Nodes therefore exchange request identifiers (HAVE-REQUESTS) before they fetch bodies.
// An identifier travels behind its body on the same connection. If the identifier arrives and the body has not, the
// body is no longer in flight from that sender, and the receiver fetches it.

const (
	// Upper bounds, in multiples of the resend interval. The first limits the backoff between two queries for a
	// request. The second limits the estimate of how long f+1 nodes take to propagate a request.
	maxResendIntervalsBetweenQueries = 64
	maxResendIntervalsToAwaitPeers   = 256
	// maxQueriesBeforeFetch is the number of QUERY-REQUESTS attempts after which a node also sends FETCH-REQUESTS. This
	// fallback is for peers that may run an older release without support for queries.
	maxQueriesBeforeFetch = 3
)

// fetchState tracks the requests for which this node lacks the body or f+1 PROPAGATE messages. It also rate-limits the
// responses to other nodes' FETCH-REQUESTS.
//
// Invariant: resendHaveTimer runs while awaitingPropagates is not empty, and queries has at most maxOpenQueries
// entries.
type fetchState struct {
	// awaitingPropagates lists the requests that may still need PROPAGATE messages to reach f+1, oldest first.
	awaitingPropagates []*poolEntry
	resendHaveTimer    protocols.TimerID
	// recentPropagationDelay is the longest time that a recent request waited for f+1 PROPAGATE messages. It decays
	// with each faster request.
	recentPropagationDelay time.Duration
	queries                map[Ident]retryState // missing bodies for which peers were queried
	queryCapablePeers      smr.Bitset           // peers that are known to answer QUERY-REQUESTS

	lastFetchServedAt []protocols.Time // when each peer's FETCH-REQUESTS was last answered
	responseBudget    *budget.Budget   // limits the response bytes per peer
}

// retryState holds the time of the last query for a request and the number of attempts.
type retryState struct {
	lastAttemptAt protocols.Time
	tries         uint
}

// stillQueued reports whether a message sent to the peer at the given time is still in this host's send queue.
func stillQueued(env protocols.Env, to protocols.NodeID, sent protocols.Time) bool {
	d := protocols.QueueDelay(env, to)
	return d > 0 && d >= env.Now().Sub(sent)
}

// sendQueueDelay returns the (f+1)-th longest delay among the send queues to the peers. Faulty peers alone cannot raise
// it.
func sendQueueDelay(env protocols.Env, c *protocols.Config) time.Duration {
	return backoff.Congestion(env, c.Replicas, c.F, 1)
}

// retryDue reports whether the next query is due, and if so records the attempt. The argument queued is the current
// delay of the send queues. It extends the wait, so that a query is not repeated while it is still queued.
func (x *propagation) retryDue(i *retryState, queued time.Duration) bool {
	now := x.env.Now()
	wait := backoff.Doubled(max(x.resendInterval, 2*x.fetch.recentPropagationDelay), i.tries,
		maxResendIntervalsBetweenQueries*x.resendInterval)
	if now.Sub(i.lastAttemptAt) < max(wait, 2*queued) {
		return false
	}
	i.lastAttemptAt, i.tries = now, min(i.tries+1, 32)
	return true
}

// onNotice ends the backoff when the host reports that messages were lost.
func (f *fetchState) onNotice(n *protocols.Notice) {
	if n.Kind != protocols.Lost || !n.Peer.IsReplica() {
		return
	}
	f.recentPropagationDelay = 0
	for _, q := range f.awaitingPropagates {
		q.retry.tries = 0
	}
	for id, i := range f.queries {
		i.lastAttemptAt = never
		f.queries[id] = i
	}
}

// armHaveTimer sets the timer for sending HAVE-REQUESTS if any request still awaits PROPAGATE from f+1 nodes.
func (x *propagation) armHaveTimer() {
	if x.fetch.resendHaveTimer == 0 && len(x.fetch.awaitingPropagates) > 0 {
		x.fetch.resendHaveTimer = x.env.SetTimer(x.resendInterval, timerResendHave, 0)
	}
}

// resendHave sends HAVE-REQUESTS for the requests that have waited too long for PROPAGATE from f+1 nodes.
func (x *propagation) resendHave() {
	x.fetch.awaitingPropagates = slices.DeleteFunc(x.fetch.awaitingPropagates, func(q *poolEntry) bool { return q.ready })
	if len(x.fetch.awaitingPropagates) == 0 {
		return
	}
	var late []Ident
	queued := sendQueueDelay(x.env, x.cfg)
	for _, q := range x.fetch.awaitingPropagates {
		if x.retryDue(&q.retry, queued) {
			late = append(late, q.id)
		}
	}
	for part := range slices.Chunk(late, maxRequestsPerPropagate) {
		x.sendHave(x.peers, &Have{Idents: part})
	}
	x.armHaveTimer()
}

// sendHave sends HAVE-REQUESTS. It first sends the pending PROPAGATE, so that peers receive a request's body before its
// identifier.
func (x *propagation) sendHave(to protocols.Group, m *Have) {
	x.flushOutbox()
	x.env.Multicast(to, m)
}

// onHave handles HAVE-REQUESTS. For each listed request that this node also holds, the message counts like a PROPAGATE
// from the sender, and this node replies that it has the request too. It fetches the requests that it lacks.
func (x *propagation) onHave(from int, m *Have) {
	if len(m.Idents) == 0 {
		x.fetch.queryCapablePeers.Add(from)
	}
	var own, missing []Ident
	for _, id := range m.Idents[:min(len(m.Idents), maxRequestsPerPropagate)] {
		if !id.Client.IsClient() || x.pool.rejects(id) {
			continue
		}
		_, asked := x.fetch.queries[id]
		if q := x.pool.get(id); q != nil && q.body != nil {
			own = append(own, id)
			x.countPropagate(q, from)
		} else if q != nil || asked || x.hasCapacity(id.Client) {
			missing = append(missing, id)
		}
	}
	if len(own) > 0 && !m.Again {
		x.sendHave(protocols.Group{protocols.NodeID(from)}, &Have{Again: true, Idents: own})
	}
	if len(missing) > 0 {
		x.env.Send(protocols.NodeID(from), &Fetch{Idents: missing})
	}
}

// onQuery handles QUERY-REQUESTS. The response is no larger than the query.
func (x *propagation) onQuery(from protocols.NodeID, m *query) {
	x.fetch.queryCapablePeers.Add(int(from))
	var own []Ident
	for _, id := range m.Idents[:min(len(m.Idents), maxRequestsPerPropagate)] {
		if q := x.pool.get(id); q != nil && q.body != nil {
			own = append(own, id)
		}
	}
	x.sendHave(protocols.Group{from}, &Have{Again: true, Idents: own})
}

// onMissingRequests supplies the requests that an instance or the execution lane lacks, or queries other nodes for
// them.
func (x *propagation) onMissingRequests(m *missingRequestsPost) {
	var ask, overdue, superseded []Ident
	queued := sendQueueDelay(x.env, x.cfg)
	for _, id := range m.idents {
		q := x.pool.get(id)
		if m.ordered {
			if q == nil {
				q = x.pool.add(id)
			}
			q.ordered = true
			if q.body != nil {
				x.passBodyToExecution(q)
				continue
			}
		} else if q != nil && (q.ready || q.body != nil) || x.pool.doneRequests.has(id.key()) {
			continue
		} else if x.pool.rejects(id) {
			superseded = append(superseded, id)
			continue
		}
		last, again := x.fetch.queries[id]
		if !again {
			last.lastAttemptAt = never
		}
		if !x.retryDue(&last, queued) {
			continue
		}
		if len(x.fetch.queries) >= maxOpenQueries {
			clear(x.fetch.queries)
		}
		x.fetch.queries[id] = last
		ask = append(ask, id)
		if last.tries > maxQueriesBeforeFetch {
			overdue = append(overdue, id)
		}
	}
	x.postPrune(superseded) // a backup instance can then order them without a body
	if len(ask) == 0 {
		return
	}
	// Query f+1 nodes, so that at least one is correct. Each attempt chooses them at random.
	first := x.env.Rand().IntN(len(x.peers))
	var some, unknown protocols.Group
	for i := range min(x.weakQuorum, len(x.peers)) {
		peer := x.peers[(first+i)%len(x.peers)]
		some = append(some, peer)
		if !x.fetch.queryCapablePeers.Has(int(peer)) {
			unknown = append(unknown, peer)
		}
	}
	for part := range slices.Chunk(ask, maxRequestsPerPropagate) {
		x.env.Multicast(some, &query{Idents: part})
	}
	for part := range slices.Chunk(overdue, maxRequestsPerPropagate) {
		x.env.Multicast(unknown, &Fetch{Idents: part})
	}
}

// onFetch answers FETCH-REQUESTS with the requested bodies, at most once per resendInterval/16 for each peer. The
// answer is a PROPAGATE, so it also counts towards the f+1 PROPAGATE messages that the peer needs.
func (x *propagation) onFetch(from protocols.NodeID, m *Fetch) {
	now := x.env.Now()
	if now.Sub(x.fetch.lastFetchServedAt[from]) < x.resendInterval/16 {
		x.fetch.responseBudget.Refused(from)
		return
	}
	x.fetch.lastFetchServedAt[from] = now
	var out []protocols.Request
	size := 0
	for _, id := range m.Idents[:min(len(m.Idents), maxRequestsPerPropagate)] {
		if q := x.pool.get(id); q != nil && q.body != nil {
			size += len(q.body.Op) + len(q.body.Auth)
			if len(out) > 0 && size > 16*maxPropagateBytes {
				break
			}
			if x.fetch.responseBudget.Allow(from, budget.Of(TagPropagate, q.id.Digest), q.body.Msgsize()) {
				out = append(out, *q.body)
			}
		}
	}
	if len(out) > 0 {
		x.env.Send(from, &Propagate{Requests: out})
	}
}
