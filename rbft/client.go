// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/edge"
	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// client sends signed requests to all nodes, several at a time, and accepts a result once f+1 replies match.
//
// Nodes cannot refuse requests that are still queued in the network, so the client limits its open requests, like TCP's
// congestion window. It halves the limit when its probes for a request go unanswered. It raises the limit when a
// request completes normally while more are waiting. A slow master does not lower the limit, since the nodes still
// answer probes.
type client struct {
	cfg    *protocols.Config
	env    protocols.Env
	host   *probe.Host
	quorum int
	// edge is the option edge: each copy of a request carries only its receiver's MAC, and lagging nodes get no copy.
	edge bool

	timeout, maxTimeout time.Duration // options client_timeout and client_timeout_max
	minLatency          time.Duration // lowest latency of any request; 0 before the first reply
	lastLatency         time.Duration // latency of the latest request; 0 before the first reply

	lastReplyAt []protocols.Time // indexed by node; 0 before its first reply

	lastTimestamp       uint64 // last timestamp issued; its upper 32 bits are the incarnation
	oldestOpenTimestamp uint64 // lower bound on the timestamps of open requests
	openRequests        map[uint64]*openRequest
	// queue holds the requests that cannot be sent yet without exceeding openRequestLimit or clientWindow.
	queue            []*openRequest
	openRequestLimit int // maximum number of open requests
	// spareRetryTimers holds up to clientWindow unused retry timers. Reusing them preserves their latency estimates.
	spareRetryTimers []*probe.Retry
}

// openRequest is a request for which the client has no result yet.
type openRequest struct {
	id              uint64
	message         *Signed
	replies         []nodeReply // indexed by node
	retry           *probe.Retry
	sentAt          protocols.Time
	retransmissions int
	// timedOut is set once the request's probes have gone unanswered and the client has halved openRequestLimit.
	timedOut bool
}

type nodeReply struct {
	received bool
	view     uint64
	result   []byte
}

const timerClient uint32 = 0x0540

// initialOpenRequestLimit is the limit of open requests with which a client starts.
const initialOpenRequestLimit = 1

// Outstanding is how many requests a client may have open.
const Outstanding = 64

func newClient(c *protocols.Config) *client {
	timeout := c.Options.Duration("client_timeout")
	return &client{
		cfg: c, quorum: protocols.WeakQuorum(c.F), openRequests: make(map[uint64]*openRequest),
		openRequestLimit: initialOpenRequestLimit, edge: edge.On(c.Options), lastReplyAt: make([]protocols.Time, c.N),
		timeout: timeout, maxTimeout: max(timeout, c.Options.Duration("client_timeout_max")),
	}
}

// Start implements protocols.Node.
func (x *client) Start(env protocols.Env, boot protocols.Boot) {
	x.env, x.host = env, probe.HostOf(env, boot)
	x.lastTimestamp = boot.Timestamp()
	x.oldestOpenTimestamp = x.lastTimestamp + 1
}

// Invoke implements protocols.Client.
func (x *client) Invoke(id uint64, op []byte) {
	x.lastTimestamp++
	x.Resume(id, x.lastTimestamp, op)
}

// Resume submits an operation with a given timestamp. After a reconfiguration, package epoch calls it for each request
// that was still open, oldest first.
func (x *client) Resume(id, timestamp uint64, op []byte) {
	x.oldestOpenTimestamp = min(x.oldestOpenTimestamp, timestamp)
	auth := x.env.Auth()
	r := protocols.Request{Client: x.env.Self(), Timestamp: timestamp, Op: op, Signed: true}
	d := r.Digest(auth)
	r.Auth = auth.Sign(protocols.TagRequest, d)
	m := &Signed{Request: r}
	m.MACs = auth.MACs(TagSigned, x.cfg.Replicas, m.digest(auth))
	q := &openRequest{id: id, message: m, replies: make([]nodeReply, x.cfg.N)}
	x.env.Emit(protocols.Event{Kind: protocols.EventInvoked, Client: r.Client, Timestamp: r.Timestamp, Digest: d})
	x.queue = append(x.queue, q)
	x.sendQueued()
}

// sendQueued sends queued requests as far as openRequestLimit and clientWindow allow.
func (x *client) sendQueued() {
	for len(x.queue) > 0 && len(x.openRequests) < x.openRequestLimit &&
		x.queue[0].message.Request.Timestamp-x.oldestOpenTimestamp < clientWindow {
		q := x.queue[0]
		x.queue = x.queue[1:]
		t := q.message.Request.Timestamp
		x.openRequests[t], q.sentAt = q, x.env.Now()
		x.sendRequest(x.firstRecipients(), q.message)
		q.retry = x.takeRetryTimer()
		q.retry.Start(t, protocols.Nobody, smr.SendTime(len(q.message.Request.Op)))
	}
}

// firstRecipients returns the nodes that get the first transmission of a request. With the option edge, it omits the
// nodes whose send queue lags so far behind the f+1 shortest that they would fetch the body before their copy arrives.
func (x *client) firstRecipients() protocols.Group {
	if !x.edge {
		return x.cfg.Replicas
	}
	// Only nodes that reply count among the f+1, because the queue to a disconnected node has no delay either.
	delays, responsive := make([]time.Duration, x.cfg.N), make([]time.Duration, 0, x.cfg.N)
	for node, at := range x.lastReplyAt {
		delays[node] = protocols.QueueDelay(x.env, protocols.NodeID(node))
		if at != 0 && x.env.Now().Sub(at) <= 2*x.lastLatency {
			responsive = append(responsive, delays[node])
		}
	}
	if len(responsive) < x.quorum {
		return x.cfg.Replicas
	}
	slices.Sort(responsive)
	limit := responsive[x.quorum-1] + x.lastLatency/bodyWaitDivisor
	return slices.DeleteFunc(slices.Clone(x.cfg.Replicas), func(node protocols.NodeID) bool { return delays[node] > limit })
}

func (x *client) sendRequest(to protocols.Group, m *Signed) {
	if !x.edge {
		x.env.Multicast(to, m)
		return
	}
	for _, node := range to {
		x.env.Send(node, x.copyFor(node, m))
	}
}

// copyFor returns a request in the form that is sent to one node.
func (x *client) copyFor(node protocols.NodeID, m *Signed) *Signed {
	if !x.edge {
		return m
	}
	return &Signed{Request: m.Request, MACs: m.MACs[int(node)*protocols.MACSize:][:protocols.MACSize]}
}

// takeRetryTimer returns the most recently released retry timer, or a new one if all are in use.
func (x *client) takeRetryTimer() *probe.Retry {
	if n := len(x.spareRetryTimers); n > 0 {
		r := x.spareRetryTimers[n-1]
		x.spareRetryTimers = x.spareRetryTimers[:n-1]
		return r
	}
	r := probe.NewRetry(x.env, probe.Config{
		Replicas: x.cfg.Replicas, Timeout: x.timeout, Max: x.maxTimeout,
		Need: x.quorum, Reports: true, FirstCopySuffices: true, Timer: timerClient, Host: x.host,
	})
	return &r
}

// Receive implements protocols.Node.
func (x *client) Receive(e *protocols.Envelope, m protocols.Message, _ protocols.Verdicts) {
	switch m := m.(type) {
	case *protocols.Reply:
		if e.From.IsReplica() && int(e.From) < x.cfg.N && m.Replica == e.From && m.Client == x.env.Self() {
			x.onReply(m)
		}
	case *probe.Busy:
		if q := x.openRequests[m.Timestamp]; q != nil && q.retry.OnBusy(e.From, m) {
			q.retransmissions++
			x.env.Send(e.From, x.copyFor(e.From, q.message))
		}
	}
}

// onReply handles REPLY (step 6).
func (x *client) onReply(r *protocols.Reply) {
	x.lastReplyAt[r.Replica] = x.env.Now()
	q := x.openRequests[r.Timestamp]
	if q == nil {
		return
	}
	q.replies[r.Replica] = nodeReply{true, r.View, r.Result}
	equal, view := 0, r.View
	for i := range q.replies {
		if a := &q.replies[i]; a.received && bytes.Equal(a.result, r.Result) {
			equal++
			view = min(view, a.view)
		}
	}
	if equal < x.quorum {
		return
	}
	q.retry.Stop(true)
	x.spareRetryTimers = append(x.spareRetryTimers, q.retry)
	x.adaptOpenRequestLimit(q, r.Replica)
	delete(x.openRequests, r.Timestamp)
	for x.oldestOpenTimestamp <= x.lastTimestamp && x.openRequests[x.oldestOpenTimestamp] == nil &&
		(len(x.queue) == 0 || x.oldestOpenTimestamp < x.queue[0].message.Request.Timestamp) {
		x.oldestOpenTimestamp++
	}
	x.env.Emit(protocols.Event{
		Kind: protocols.EventAccepted, View: view, Client: r.Client, Timestamp: r.Timestamp,
		Digest: q.message.Request.Known(x.env.Auth()),
	})
	x.env.Complete(protocols.Completion{ID: q.id, Result: r.Result, View: view, Retransmissions: q.retransmissions})
	x.sendQueued()
}

// adaptOpenRequestLimit adjusts the limit on open requests when a request completes.
//
// High latency alone may only mean a long network path. The client assumes overload only if the latency has also grown,
// or if its own messages wait in a send queue. It does not raise the limit under overload: on a shared radio channel,
// more requests would take the airtime that the nodes need for ordering.
func (x *client) adaptOpenRequestLimit(q *openRequest, from protocols.NodeID) {
	latency := x.env.Now().Sub(q.sentAt)
	x.minLatency, x.lastLatency = min(cmp.Or(x.minLatency, latency), latency), latency
	slow := latency >= x.maxTimeout/4
	switch {
	case q.timedOut || len(x.queue) == 0:
	case slow && protocols.QueueDelay(x.env, from) > 0:
		x.openRequestLimit = max(x.openRequestLimit-1, 1)
	case !slow:
		x.openRequestLimit = min(x.openRequestLimit+1, clientWindow)
	case latency <= x.minLatency*5/4: // the path is long but not congested, so grow faster
		x.openRequestLimit = min(x.openRequestLimit+2, clientWindow)
	}
}

// Timeout implements protocols.Node: it probes, or retransmits to the nodes that may lack the request.
func (x *client) Timeout(t protocols.Timer) {
	q := x.openRequests[t.Arg]
	if t.Kind != timerClient || q == nil {
		return
	}
	if !q.retry.Postpone(t) {
		if to := q.retry.OnTimeout(t, x.cfg.Replicas); len(to) > 0 {
			q.retransmissions++
			x.sendRequest(to, q.message)
		}
	}
	if !q.timedOut && q.retry.Unanswered() {
		q.timedOut, x.openRequestLimit = true, max(min(x.openRequestLimit, len(x.openRequests))/2, 1)
	}
}
