// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/protocols"
)

// This file recovers missing copies and bodies. Most of what a node misses is only late, and no timer can tell that
// from a loss. So nodes exchange names first, which travel behind the bodies on the same connection: a node that gets
// HAVE-REQUESTS for a body that it lacks knows that this body is not under way from that peer, and only then fetches it.

const (
	// maxBackoff and maxLag bound, in resend periods, the doubling of the wait between two questions and the measured
	// wait for copies.
	maxBackoff = 64
	maxLag     = 256
	// queryTries is how often a node sends only QUERY-REQUESTS to a peer that may be of an older release.
	queryTries = 3
)

// inquiry is when a node last asked about a request, and how often it has.
type inquiry struct {
	at    protocols.Time
	tries uint
}

// stillQueued reports whether a message that was sent to a peer at a time has not left this host yet.
func stillQueued(env protocols.Env, to protocols.NodeID, sent protocols.Time) bool {
	d := protocols.QueueDelay(env, to)
	return d > 0 && d >= env.Now().Sub(sent)
}

// congestion returns the age of the send queues of more than f peers. Faulty peers alone cannot raise it.
func congestion(env protocols.Env, c *protocols.Config) time.Duration {
	return backoff.Congestion(env, c.Replicas, c.F, 1)
}

// due reports whether it is time for the next question, and if so counts it. The last one must have left the send
// queues, whose age is given.
func (x *propagation) due(i *inquiry, queued time.Duration) bool {
	now := x.env.Now()
	wait := backoff.Doubled(max(x.resend, 2*x.lag), i.tries, maxBackoff*x.resend)
	if now.Sub(i.at) < max(wait, 2*queued) {
		return false
	}
	i.at, i.tries = now, min(i.tries+1, 32)
	return true
}

// onNotice ends the backoff when the host reports a real loss.
func (x *propagation) onNotice(n *protocols.Notice) {
	if n.Kind != protocols.Lost || !n.Peer.IsReplica() {
		return
	}
	x.lag = 0
	for _, q := range x.waiting {
		q.reminded.tries = 0
	}
	for id, i := range x.fetched {
		i.at = never
		x.fetched[id] = i
	}
}

// remindLater sets the timer for requests that lack copies.
func (x *propagation) remindLater() {
	if x.late == 0 && len(x.waiting) > 0 {
		x.late = x.env.SetTimer(x.resend, timerLate, 0)
	}
}

// remind names to the others the requests that have waited too long for their copies.
func (x *propagation) remind() {
	x.waiting = slices.DeleteFunc(x.waiting, func(q *request) bool { return q.ready })
	if len(x.waiting) == 0 {
		return
	}
	var late []Ident
	queued := congestion(x.env, x.cfg)
	for _, q := range x.waiting {
		if x.due(&q.reminded, queued) {
			late = append(late, q.id)
		}
	}
	for part := range slices.Chunk(late, propagateMax) {
		x.name(x.others, &Have{Idents: part})
	}
	x.remindLater()
}

// name sends HAVE-REQUESTS, after the bodies that wait for the next PROPAGATE.
func (x *propagation) name(to protocols.Group, m *Have) {
	x.flush()
	x.env.Multicast(to, m)
}

// onHave handles HAVE-REQUESTS: it counts the copies of what this node has too, says so, and fetches the rest.
func (x *propagation) onHave(from int, m *Have) {
	if len(m.Idents) == 0 {
		x.queried.Add(from)
	}
	var own, missing []Ident
	for _, id := range m.Idents[:min(len(m.Idents), propagateMax)] {
		if !id.Client.IsClient() || x.done.has(id.key()) {
			continue
		}
		_, asked := x.fetched[id]
		if q := x.get(id); q != nil && q.body != nil {
			own = append(own, id)
			x.copy(q, from)
		} else if q != nil || asked || x.room(id.Client) {
			missing = append(missing, id)
		}
	}
	if len(own) > 0 && !m.Again {
		x.name(protocols.Group{protocols.NodeID(from)}, &Have{Again: true, Idents: own})
	}
	if len(missing) > 0 {
		x.env.Send(protocols.NodeID(from), &Fetch{Idents: missing})
	}
}

// onQuery handles QUERY-REQUESTS. The answer is no larger than the question.
func (x *propagation) onQuery(from protocols.NodeID, m *query) {
	x.queried.Add(int(from))
	var own []Ident
	for _, id := range m.Idents[:min(len(m.Idents), propagateMax)] {
		if q := x.get(id); q != nil && q.body != nil {
			own = append(own, id)
		}
	}
	x.name(protocols.Group{from}, &Have{Again: true, Idents: own})
}

// onWanted supplies what an instance or the execution lacks, or asks the other nodes.
func (x *propagation) onWanted(m *wanted) {
	var ask, overdue []Ident
	queued := congestion(x.env, x.cfg)
	for _, id := range m.idents {
		q := x.get(id)
		if m.order {
			if q == nil {
				q = x.add(id)
			}
			q.wanted = true
			if q.body != nil {
				x.supply(q)
				continue
			}
		} else if q != nil && (q.ready || q.body != nil) || x.done.has(id.key()) { // remind asks for missing copies
			continue
		}
		last, again := x.fetched[id]
		if !again {
			last.at = never
		}
		if !x.due(&last, queued) {
			continue
		}
		if len(x.fetched) >= fetchedMax {
			clear(x.fetched)
		}
		x.fetched[id] = last
		if ask = append(ask, id); last.tries > queryTries {
			overdue = append(overdue, id)
		}
	}
	if len(ask) == 0 {
		return
	}
	// Of f+1 nodes one is correct; other ones are asked each time.
	first := x.env.Rand().IntN(len(x.others))
	var some, unknown protocols.Group
	for i := range min(x.weak, len(x.others)) {
		peer := x.others[(first+i)%len(x.others)]
		if some = append(some, peer); !x.queried.Has(int(peer)) {
			unknown = append(unknown, peer)
		}
	}
	for part := range slices.Chunk(ask, propagateMax) {
		x.env.Multicast(some, &query{Idents: part})
	}
	for part := range slices.Chunk(overdue, propagateMax) {
		x.env.Multicast(unknown, &Fetch{Idents: part})
	}
}
