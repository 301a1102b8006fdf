// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"github.com/edgebft/edgebft/protocols"
)

// resend is the last request that a client had to send again, and the signed replies to it.
type resend struct {
	client    protocols.NodeID
	timestamp uint64
	request   *protocols.Request // nil if only others were asked
	timer     protocols.TimerID
	view      uint64 // that signed is of
	own       bool   // this replica has signed in that view
	told      bool   // the client has all signatures
	signed    []*Signed
}

// resends are those of all clients that had to.
type resends struct {
	by    map[protocols.NodeID]*resend
	order []protocols.NodeID
}

// maxResends bounds the clients in it; the one that has been there longest goes.
const maxResends = 1 << 16

// of returns the entry for a request, or nil if its client is past it. Only the client itself can say
// that it is past one that it has sent again: a faulty active replica may sign anything (told).
func (l *resends) of(k protocols.RequestKey, view uint64, told bool) *resend {
	q := l.by[k.Client]
	switch {
	case q == nil && told && len(l.order) == maxResends:
		return nil
	case q != nil && q.request == nil && k.Timestamp < q.timestamp && (!told || q.view != view):
		*q = resend{client: k.Client}
	case q != nil && q.request != nil && !q.told && told && k.Timestamp > q.timestamp:
		return nil
	}
	if q == nil {
		if len(l.order) == maxResends {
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
		x.env.CancelTimer(q.timer)
		*q = resend{client: q.client, timestamp: timestamp}
	}
	if q.view != x.view || q.signed == nil {
		q.view, q.own, q.signed = x.view, false, make([]*Signed, len(x.group.Members))
	}
}

// onReSend handles RE-SEND: the request goes to the primary, all active replicas are to
// sign their replies, and if that takes too long the view ends.
func (x *Replica) onReSend(m *ReSend) {
	r := &m.Request
	if !proper(r) {
		return
	}
	if m.View < x.view {
		x.sendChain(r.Client, m.View)
	}
	if x.tooLate(r) {
		return
	}
	if !x.active() {
		if !x.group.Has(x.env.Self()) {
			x.send(x.group.Primary, r)
		}
		return
	}
	q := x.resent.of(r.Key(), x.view, false)
	if q == nil {
		return
	}
	x.renew(q, r.Timestamp)
	q.request, q.own, q.told = r, false, false
	x.sign(q)
	x.pursue(q)
}

// pursue has a request ordered that was sent again, and watches that it is answered by all
// active replicas.
func (x *Replica) pursue(q *resend) {
	if q.told || x.phase == changing { // see resume
		return
	}
	if q.timer == 0 {
		q.timer = x.env.SetTimer(x.patience(x.opt.request), timerRequest, uint64(q.client))
	}
	if _, _, done := x.exec.Lookup(q.request.Key()); done {
		return
	}
	if x.leads() {
		x.submit(q.request)
	} else {
		x.send(x.group.Primary, q.request)
	}
}

// resume goes on with what was sent again when the view has begun.
func (x *Replica) resume() {
	for _, c := range x.resent.order {
		q := x.resent.by[c]
		x.env.CancelTimer(q.timer)
		q.timer = 0
		if q.request == nil || q.told || !x.active() {
			continue
		}
		x.renew(q, q.timestamp)
		x.sign(q)
		x.pursue(q)
	}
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
	q := x.resent.of(protocols.RequestKey{Client: m.Client, Timestamp: m.Timestamp}, x.view, true)
	if q == nil {
		return
	}
	x.renew(q, m.Timestamp)
	q.signed[i] = m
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
	x.env.CancelTimer(q.timer)
	q.timer = 0
	if x.budget.AllowReply(protocols.RequestKey{Client: q.client, Timestamp: q.timestamp}, result) {
		x.send(q.client, out)
	}
}

// onRequestTime ends a view that did not serve a request in time.
func (x *Replica) onRequestTime(client protocols.NodeID) {
	q := x.resent.by[client]
	if q == nil {
		return
	}
	q.timer = 0
	if q.told || q.request == nil || !x.active() || x.phase == changing || x.tooLate(q.request) {
		return
	}
	if _, cached, done := x.exec.Lookup(q.request.Key()); done && !cached {
		return // its client is past it
	}
	x.suspect("a request took too long", client)
}
