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

// This file recovers missing copies and bodies of requests. Most of them are only delayed, and a timer cannot
// distinguish delay from loss. Nodes therefore exchange identifiers first, which are queued after the bodies on the
// same connection. If HAVE-REQUESTS lists a body that the receiver lacks, that body cannot still be in flight from the
// sender, and only then is it fetched.

const (
	// maxBackoffPeriods bounds the wait between two queries, and maxCopyDelayPeriods bounds fetchState.copyDelay. Both
	// are in resend periods.
	maxBackoffPeriods   = 64
	maxCopyDelayPeriods = 256
	// maxQueriesBeforeFetch is the number of QUERY-REQUESTS attempts after which a peer that may run an older release
	// is also sent FETCH-REQUESTS.
	maxQueriesBeforeFetch = 3
)

// fetchState tracks the missing copies and bodies of requests, and limits the responses to other nodes' fetches.
//
// Invariant: resendHaveTimer runs while awaitingCopies is not empty, and queries has at most maxOpenQueries entries.
type fetchState struct {
	awaitingCopies    []*poolEntry // propagated requests that may still lack f+1 copies, oldest first
	resendHaveTimer   protocols.TimerID
	copyDelay         time.Duration        // decaying maximum of the time that requests waited for f+1 copies
	queries           map[Ident]retryState // missing bodies for which peers were queried
	queryCapablePeers smr.Bitset           // peers that are known to answer QUERY-REQUESTS

	lastFetchServedAt []protocols.Time // when each peer's FETCH-REQUESTS was last answered
	budget            *budget.Budget   // limits the response bytes per peer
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
	wait := backoff.Doubled(max(x.resendInterval, 2*x.fetch.copyDelay), i.tries, maxBackoffPeriods*x.resendInterval)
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
	f.copyDelay = 0
	for _, q := range f.awaitingCopies {
		q.retry.tries = 0
	}
	for id, i := range f.queries {
		i.lastAttemptAt = never
		f.queries[id] = i
	}
}

// armHaveTimer sets the timer for requests that lack copies.
func (x *propagation) armHaveTimer() {
	if x.fetch.resendHaveTimer == 0 && len(x.fetch.awaitingCopies) > 0 {
		x.fetch.resendHaveTimer = x.env.SetTimer(x.resendInterval, timerResendHave, 0)
	}
}

// resendHave sends HAVE-REQUESTS for the requests that have waited too long for f+1 copies.
func (x *propagation) resendHave() {
	x.fetch.awaitingCopies = slices.DeleteFunc(x.fetch.awaitingCopies, func(q *poolEntry) bool { return q.ready })
	if len(x.fetch.awaitingCopies) == 0 {
		return
	}
	var late []Ident
	queued := sendQueueDelay(x.env, x.cfg)
	for _, q := range x.fetch.awaitingCopies {
		if x.retryDue(&q.retry, queued) {
			late = append(late, q.id)
		}
	}
	for part := range slices.Chunk(late, maxPropagateRequests) {
		x.sendHave(x.peers, &Have{Idents: part})
	}
	x.armHaveTimer()
}

// sendHave sends HAVE-REQUESTS. It flushes the pending PROPAGATE first, so that identifiers never overtake their
// bodies.
func (x *propagation) sendHave(to protocols.Group, m *Have) {
	x.flush()
	x.env.Multicast(to, m)
}

// onHave handles HAVE-REQUESTS. For requests that this node also holds, it counts the sender's copy and replies with
// their identifiers. It fetches the other requests.
func (x *propagation) onHave(from int, m *Have) {
	if len(m.Idents) == 0 {
		x.fetch.queryCapablePeers.Add(from)
	}
	var own, missing []Ident
	for _, id := range m.Idents[:min(len(m.Idents), maxPropagateRequests)] {
		if !id.Client.IsClient() || x.pool.doneRequests.has(id.key()) {
			continue
		}
		_, asked := x.fetch.queries[id]
		if q := x.pool.get(id); q != nil && q.body != nil {
			own = append(own, id)
			x.countCopy(q, from)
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
	for _, id := range m.Idents[:min(len(m.Idents), maxPropagateRequests)] {
		if q := x.pool.get(id); q != nil && q.body != nil {
			own = append(own, id)
		}
	}
	x.sendHave(protocols.Group{from}, &Have{Again: true, Idents: own})
}

// onMissing supplies the requests that an instance or the execution lane lacks, or queries other nodes for them.
func (x *propagation) onMissing(m *missingRequestsPost) {
	var ask, overdue []Ident
	queued := sendQueueDelay(x.env, x.cfg)
	for _, id := range m.idents {
		q := x.pool.get(id)
		if m.ordered {
			if q == nil {
				q = x.pool.add(id)
			}
			q.ordered = true
			if q.body != nil {
				x.supplyBody(q)
				continue
			}
		} else if q != nil && (q.ready || q.body != nil) || x.pool.doneRequests.has(id.key()) {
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
		if ask = append(ask, id); last.tries > maxQueriesBeforeFetch {
			overdue = append(overdue, id)
		}
	}
	if len(ask) == 0 {
		return
	}
	// Query f+1 nodes, so that at least one is correct. Each attempt chooses them at random.
	first := x.env.Rand().IntN(len(x.peers))
	var some, unknown protocols.Group
	for i := range min(x.weakQuorum, len(x.peers)) {
		peer := x.peers[(first+i)%len(x.peers)]
		if some = append(some, peer); !x.fetch.queryCapablePeers.Has(int(peer)) {
			unknown = append(unknown, peer)
		}
	}
	for part := range slices.Chunk(ask, maxPropagateRequests) {
		x.env.Multicast(some, &query{Idents: part})
	}
	for part := range slices.Chunk(overdue, maxPropagateRequests) {
		x.env.Multicast(unknown, &Fetch{Idents: part})
	}
}

// onFetch handles FETCH-REQUESTS, at most once per peer in a sixteenth of a resend period. The response is a PROPAGATE,
// so it also counts as this node's copy.
func (x *propagation) onFetch(from protocols.NodeID, m *Fetch) {
	now := x.env.Now()
	if now.Sub(x.fetch.lastFetchServedAt[from]) < x.resendInterval/16 {
		x.fetch.budget.Refused(from)
		return
	}
	x.fetch.lastFetchServedAt[from] = now
	var out []protocols.Request
	size := 0
	for _, id := range m.Idents[:min(len(m.Idents), maxPropagateRequests)] {
		if q := x.pool.get(id); q != nil && q.body != nil {
			if size += len(q.body.Op) + len(q.body.Auth); len(out) > 0 && size > 16*maxPropagateBytes {
				break
			}
			if x.fetch.budget.Allow(from, budget.Of(TagPropagate, q.id.Digest), q.body.Msgsize()) {
				out = append(out, *q.body)
			}
		}
	}
	if len(out) > 0 {
		x.env.Send(from, &Propagate{Requests: out})
	}
}
