// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"container/list"

	"github.com/edgebft/edgebft/protocols"
)

// resend is the last request that a client had to send again, and the signed replies to it.
type resend struct {
	client    protocols.NodeID
	timestamp uint64
	request   *protocols.Request // nil if only others were asked, or if it is served
	again     bool               // an earlier RE-SEND of it has arrived
	needed    bool               // the REPLY has not been enough: signed replies are due
	view      uint64             // that signed is of
	own       bool               // this replica has signed in that view
	told      bool               // the client has been sent all signatures
	signed    []*Signed

	// While timer_req runs for it: its place in watchList.waiting, and since when the view owes the next step.
	place *list.Element
	since protocols.Time
	relay relayState
	// refused says that the entry is in watchList.refused.
	refused bool
}

// resends are those of all clients that had to.
type resends struct {
	by    map[protocols.NodeID]*resend
	order []protocols.NodeID
}

// maxResends bounds the clients in it; the one that has been there longest goes.
const maxResends = 1 << 16

// resendOf returns the entry for a request, or nil if its client is past it. Only the client itself can say
// that it is past one that it has sent again: a faulty active replica may sign anything (told).
func (x *Replica) resendOf(k protocols.RequestKey, told bool) *resend {
	l := &x.resent
	q := l.by[k.Client]
	switch {
	case q == nil && told && len(l.order) == maxResends:
		return nil
	case q != nil && q.request == nil && k.Timestamp < q.timestamp && (!told || q.view != x.view):
		*q = resend{client: k.Client, refused: q.refused}
	case q != nil && q.request != nil && told && k.Timestamp > q.timestamp:
		return nil
	}
	if q == nil {
		if len(l.order) == maxResends {
			x.unwatch(l.by[l.order[0]])
			delete(l.by, l.order[0])
			l.order = l.order[1:]
		}
		q = &resend{client: k.Client}
		l.by[k.Client], l.order = q, append(l.order, k.Client)
	}
	if k.Timestamp < q.timestamp {
		return nil
	}
	return q
}

// renew makes the entry one of a later request.
func (x *Replica) renew(q *resend, timestamp uint64) {
	if timestamp > q.timestamp {
		x.unwatch(q)
		*q = resend{client: q.client, timestamp: timestamp, refused: q.refused}
	}
	if q.view != x.view || q.signed == nil {
		q.view, q.own, q.signed = x.view, false, make([]*Signed, len(x.group.Members))
	}
}

// onReSend handles RE-SEND: the primary has to learn of the request, and the view ends if it is not served in time. If
// it has been executed already, its REPLY was not enough, and all active replicas are to sign theirs.
func (x *Replica) onReSend(m *ReSend) {
	r := &m.Request
	if !proper(r) {
		return
	}
	if m.View < x.view && !x.attends() { // otherwise the request is served from here, and its REPLY names the view
		x.sendChain(r.Client, m.View)
	}
	if x.tooLate(r) || !x.attends() {
		return
	}
	q := x.resendOf(r.Key(), false)
	if q == nil {
		return
	}
	x.renew(q, r.Timestamp)
	first := !q.again
	q.again = true
	if x.done(r.Key()) {
		// A busy primary handles the first RE-SEND late, when the REPLY is on its way. It signs if a follower asks.
		if first && x.leads() || !x.active() {
			return
		}
		q.needed = true
	}
	if q.own, q.told = false, false; q.request == nil {
		q.request = r
	}
	x.pursue(q)
}

// attends reports whether this replica keeps the requests that are sent again. A passive one does while views fail: it
// may be active in the next one, long before the client's next attempt.
func (x *Replica) attends() bool { return x.active() || x.fails > 0 }

// wasResent reports whether this replica holds a request from RE-SEND.
func (x *Replica) wasResent(k protocols.RequestKey) bool {
	q := x.resent.by[k.Client]
	return q != nil && q.request != nil && q.timestamp == k.Timestamp
}

// done reports whether a request has been executed.
func (x *Replica) done(k protocols.RequestKey) bool {
	_, _, done := x.exec.Lookup(k)
	return done
}

// pursue has a request that was sent again ordered or its replies signed, and starts timer_req for it.
func (x *Replica) pursue(q *resend) {
	if !x.active() || x.phase == changing { // see resume
		return
	}
	if q.place == nil {
		x.watch(q)
	}
	switch r := q.request; {
	case x.done(r.Key()):
		x.sign(q)
	case x.leads():
		x.admit(q)
	}
}

// resume continues with the requests that were sent again, when the view has begun.
func (x *Replica) resume() {
	for _, c := range x.resent.order {
		q := x.resent.by[c]
		x.unwatch(q)
		if q.request == nil || !x.active() {
			continue
		}
		x.renew(q, q.timestamp)
		q.needed = q.needed || x.done(q.request.Key())
		x.pursue(q)
	}
	x.offer()
}

// onServed notes that a request has been committed in the current view, and its REPLY sent.
func (x *Replica) onServed(k protocols.RequestKey) {
	switch q := x.resent.by[k.Client]; {
	case q == nil || q.timestamp != k.Timestamp:
	case q.needed && x.active():
		x.sign(q)
	default:
		x.drop(q)
	}
}

// drop ends timer_req for a request and releases its body. A further RE-SEND brings both back.
func (x *Replica) drop(q *resend) {
	x.unwatch(q)
	q.request = nil
}

// sign sends the signed reply to a request that is committed in the present view, or below
// the last stable checkpoint, to the active replicas.
func (x *Replica) sign(q *resend) {
	k := protocols.RequestKey{Client: q.client, Timestamp: q.timestamp}
	result, cached, _ := x.exec.Lookup(k)
	settled := x.baseIndex
	if s := x.at(x.committed); s != nil {
		settled = s.index
	}
	index := x.exec.ExecutedAt(k)
	if !cached || !x.active() || x.phase == changing || index > settled {
		return
	}
	x.renew(q, q.timestamp)
	if q.own {
		return
	}
	auth := x.env.Auth()
	m := &Signed{View: x.view, Index: index, Client: k.Client, Timestamp: k.Timestamp, Reply: auth.Digest(result), Replica: x.env.Self()}
	m.Signature = auth.Sign(TagSigned, m.digest(auth))
	q.own = true
	q.signed[x.group.Members.Index(m.Replica)] = m
	x.multicast(x.group.Members, m)
	x.deliver(q)
}

// onSigned handles the signed REPLY of another active replica, which asks for this one's too.
func (x *Replica) onSigned(m *Signed) {
	i := x.group.Members.Index(m.Replica)
	if !x.active() || x.phase == changing || i < 0 {
		return
	}
	q := x.resendOf(protocols.RequestKey{Client: m.Client, Timestamp: m.Timestamp}, true)
	if q == nil {
		return
	}
	x.renew(q, m.Timestamp)
	q.signed[i], q.needed = m, true
	if !q.own {
		x.sign(q)
	} else {
		x.deliver(q)
	}
}

// deliver sends SIGNED-REPLY when all active replicas have signed the same.
func (x *Replica) deliver(q *resend) {
	if q.told || !q.own {
		return
	}
	own := q.signed[x.group.Members.Index(x.env.Self())]
	out := &SignedReply{View: own.View, Index: own.Index, Client: own.Client, Timestamp: own.Timestamp}
	for _, m := range q.signed {
		if m == nil || m.Index != own.Index || m.Reply != own.Reply {
			return
		}
		out.Replicas, out.Signatures = append(out.Replicas, m.Replica), append(out.Signatures, m.Signature)
	}
	result, cached, _ := x.exec.Lookup(protocols.RequestKey{Client: q.client, Timestamp: q.timestamp})
	if !cached {
		return
	}
	out.Result = result
	q.told = true
	x.drop(q)
	if x.budget.AllowReply(protocols.RequestKey{Client: q.client, Timestamp: q.timestamp}, result) {
		x.send(q.client, out)
	}
}
