// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"container/list"

	"github.com/edgebft/edgebft/protocols"
)

// resentRequest tracks the latest re-sent request of one client, and the signed replies to it.
type resentRequest struct {
	client    protocols.NodeID
	timestamp uint64
	// request is the body. It is nil once the request is served, or if only other replicas received the RE-SEND.
	request         *protocols.Request
	receivedAt      protocols.Time // when the body was stored
	seenReSend      bool           // a RE-SEND for this request has arrived
	needsSigning    bool           // the ordinary REPLY did not suffice, so signed replies are required
	view            uint64         // the view of the signed replies
	ownReplySigned  bool           // this replica has signed its own reply
	signedReplySent bool           // SIGNED-REPLY has been sent to the client
	signedReplies   []*Signed      // one per active replica, indexed like Group.Members

	// While timer_req runs for the request, timerElem is its element in requestTimer.waitingRequests, and waitingSince
	// is the start of its wait.
	timerElem    *list.Element
	waitingSince protocols.Time
	relay        relayState
	// awaitsQueueSpace is set while the entry is in requestTimer.refusedRequests.
	awaitsQueueSpace bool
}

// resendTable holds one entry for each client that has re-sent a request.
//
// Invariant: evictionOrder lists the keys of byClient, oldest first, and has at most maxResends elements.
type resendTable struct {
	byClient      map[protocols.NodeID]*resentRequest
	evictionOrder []protocols.NodeID
}

// maxResends bounds the clients in resendTable. At the bound, the oldest entry is evicted.
const maxResends = 1 << 16

// resendEntry returns the entry of resendTable for request k. It returns nil if the request is to be ignored, usually
// because its client has sent a later one.
//
// fromReplica is set if k was named in another replica's signed REPLY, rather than by the client. In that case k never
// displaces a waiting request, because a Byzantine replica can sign replies to requests that do not exist.
func (x *Replica) resendEntry(k protocols.RequestKey, fromReplica bool) *resentRequest {
	l := &x.resends
	q := l.byClient[k.Client]
	switch {
	case q == nil && fromReplica && len(l.evictionOrder) == maxResends:
		return nil
	case q != nil && q.request == nil && k.Timestamp < q.timestamp && (!fromReplica || q.view != x.view):
		*q = resentRequest{client: k.Client, awaitsQueueSpace: q.awaitsQueueSpace}
	case q != nil && q.request != nil && fromReplica && k.Timestamp > q.timestamp:
		return nil
	}
	if q == nil {
		if len(l.evictionOrder) == maxResends {
			x.requestTimer.stop(l.byClient[l.evictionOrder[0]])
			delete(l.byClient, l.evictionOrder[0])
			l.evictionOrder = l.evictionOrder[1:]
		}
		q = &resentRequest{client: k.Client}
		l.byClient[k.Client], l.evictionOrder = q, append(l.evictionOrder, k.Client)
	}
	if k.Timestamp < q.timestamp {
		return nil
	}
	return q
}

// refreshResendEntry resets the entry if timestamp names a later request, and discards signed replies of earlier views.
func (x *Replica) refreshResendEntry(q *resentRequest, timestamp uint64) {
	if timestamp > q.timestamp {
		x.requestTimer.stop(q)
		*q = resentRequest{client: q.client, timestamp: timestamp, awaitsQueueSpace: q.awaitsQueueSpace}
	}
	if q.view != x.view || q.signedReplies == nil {
		q.view, q.ownReplySigned, q.signedReplies = x.view, false, make([]*Signed, len(x.group.Members))
	}
}

// onReSend handles RE-SEND. The request is passed to the primary, and the view ends if it is not served in time. If the
// request is already executed, the client could not use its REPLY, so all active replicas sign their replies.
func (x *Replica) onReSend(m *ReSend) {
	r := &m.Request
	if !wellFormed(r) {
		return
	}
	// If the client is in an old view, send it the SUSPECTs that lead to the current view. This is unnecessary if the
	// replica is about to serve the request, because its REPLY will report the view.
	if m.View < x.view && !x.mayServeSoon() {
		x.sendSuspectChain(r.Client, m.View)
	}
	if x.deferToNextEpoch(r) {
		return
	}
	q := x.resendEntry(r.Key(), false)
	if q == nil {
		return
	}
	x.refreshResendEntry(q, r.Timestamp)
	first := !q.seenReSend
	q.seenReSend = true
	if x.isExecuted(r.Key()) {
		// The primary ignores the first RE-SEND of an executed request: under load, that RE-SEND has often just crossed
		// the REPLY. The primary still signs its reply if a follower sends it a signed REPLY.
		if first && x.isPrimary() || !x.active() {
			return
		}
		q.needsSigning = true
	}
	q.ownReplySigned = false
	q.signedReplySent = false
	if q.request == nil {
		q.request, q.receivedAt = r, x.env.Now()
	}
	x.serveResentRequest(q)
}

// mayServeSoon reports whether this replica is active, or may become active because views are failing.
func (x *Replica) mayServeSoon() bool { return x.active() || x.views.changesSinceCommit > 0 }

// contains reports whether the table holds the body of a re-sent request.
func (t *resendTable) contains(k protocols.RequestKey) bool {
	q := t.byClient[k.Client]
	return q != nil && q.request != nil && q.timestamp == k.Timestamp
}

// isExecuted reports whether a request has been executed.
func (x *Replica) isExecuted(k protocols.RequestKey) bool {
	_, _, done := x.exec.Lookup(k)
	return done
}

// serveResentRequest starts timer_req for a re-sent request. It then signs the reply if the request is executed, and
// otherwise queues the request if this replica is the primary.
func (x *Replica) serveResentRequest(q *resentRequest) {
	if !x.active() || x.phase == changingView { // resumeResentRequests retries after the view change
		return
	}
	if q.timerElem == nil {
		x.startRequestTimer(q)
	}
	switch r := q.request; {
	case x.isExecuted(r.Key()):
		x.signReply(q)
	case x.isPrimary():
		x.enqueueResentRequest(q)
	}
}

// resumeResentRequests serves all waiting re-sent requests after a view change.
func (x *Replica) resumeResentRequests() {
	for _, c := range x.resends.evictionOrder {
		q := x.resends.byClient[c]
		x.requestTimer.stop(q)
		if q.request == nil || !x.active() {
			continue
		}
		x.refreshResendEntry(q, q.timestamp)
		q.needsSigning = q.needsSigning || x.isExecuted(q.request.Key())
		x.serveResentRequest(q)
	}
	x.sendOffers()
}

// onRequestServed updates the resend table after a request has been committed in the current view and answered.
func (x *Replica) onRequestServed(k protocols.RequestKey) {
	switch q := x.resends.byClient[k.Client]; {
	case q == nil || q.timestamp != k.Timestamp:
	case q.needsSigning && x.active():
		x.signReply(q)
	default:
		x.dropResentRequest(q)
	}
}

// dropResentRequest stops timer_req for a request and releases its body. Another RE-SEND restores both.
func (x *Replica) dropResentRequest(q *resentRequest) {
	x.requestTimer.stop(q)
	q.request = nil
}

// signReply sends a signed REPLY to the active replicas, if the request is committed in the current view or covered by
// the stable checkpoint.
func (x *Replica) signReply(q *resentRequest) {
	k := protocols.RequestKey{Client: q.client, Timestamp: q.timestamp}
	result, cached, _ := x.exec.Lookup(k)
	settled := x.log.stableRequestCount
	if s := x.log.slotAt(x.log.lastCommitted); s != nil {
		settled = s.executedCount
	}
	index := x.exec.ExecutedAt(k)
	if !cached || !x.active() || x.phase == changingView || index > settled {
		return
	}
	x.refreshResendEntry(q, q.timestamp)
	if q.ownReplySigned {
		return
	}
	auth := x.env.Auth()
	m := &Signed{
		View: x.view, Index: index, Client: k.Client, Timestamp: k.Timestamp, Reply: auth.Digest(result),
		Replica: x.env.Self(),
	}
	m.Signature = auth.Sign(TagSigned, m.digest(auth))
	q.ownReplySigned = true
	q.signedReplies[x.group.Members.Index(m.Replica)] = m
	x.multicast(x.group.Members, m)
	x.trySendSignedReply(q)
}

// onSigned handles another active replica's signed REPLY, which also prompts this replica to sign.
func (x *Replica) onSigned(m *Signed) {
	i := x.group.Members.Index(m.Replica)
	if !x.active() || x.phase == changingView || i < 0 {
		return
	}
	q := x.resendEntry(protocols.RequestKey{Client: m.Client, Timestamp: m.Timestamp}, true)
	if q == nil {
		return
	}
	x.refreshResendEntry(q, m.Timestamp)
	q.signedReplies[i], q.needsSigning = m, true
	if !q.ownReplySigned {
		x.signReply(q)
	} else {
		x.trySendSignedReply(q)
	}
}

// trySendSignedReply sends SIGNED-REPLY to the client once all active replicas have signed the same reply.
func (x *Replica) trySendSignedReply(q *resentRequest) {
	if q.signedReplySent || !q.ownReplySigned {
		return
	}
	own := q.signedReplies[x.group.Members.Index(x.env.Self())]
	out := &SignedReply{View: own.View, Index: own.Index, Client: own.Client, Timestamp: own.Timestamp}
	for _, m := range q.signedReplies {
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
	q.signedReplySent = true
	x.dropResentRequest(q)
	if x.budget.AllowReply(protocols.RequestKey{Client: q.client, Timestamp: q.timestamp}, result) {
		x.send(q.client, out)
	}
}
