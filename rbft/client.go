// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"bytes"
	"cmp"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// client sends signed requests to all nodes, several at a time, and takes a result that f+1
// of them agree on.
//
// Nodes cannot refuse what is queued on the path to them, so the client limits its open requests as TCP limits its
// segments: a request whose probes go unanswered halves the limit, and others raise it by one if more are waiting.
// A master that is only slow does not lower the limit, since the nodes still answer probes.
type client struct {
	cfg    *protocols.Config
	env    protocols.Env
	quorum int

	timeout, maxTimeout time.Duration // options client_timeout and client_timeout_max
	minLatency          time.Duration // of all requests; 0 before the first reply

	counter uint64 // incarnation in the upper half
	oldest  uint64 // no request below it is open
	open    map[uint64]*asked
	queue   []*asked       // not sent yet: the nodes remember window requests of a client
	limit   int            // of the open requests
	idle    []*probe.Retry // of finished requests, with the latency that they measured; at most window
}

// asked is an open request.
type asked struct {
	id      uint64
	message *Signed
	replies []answer // per node
	retry   *probe.Retry
	sentAt  protocols.Time
	resent  int
	late    bool // it has lowered the limit
}

type answer struct {
	given  bool
	view   uint64
	result []byte
}

const timerClient uint32 = 0x0540

// initialLimit is the limit of open requests with which a client starts.
const initialLimit = 1

// Outstanding is how many requests a client may have open.
const Outstanding = 64

func newClient(c *protocols.Config) *client {
	timeout := c.Options.Duration("client_timeout")
	return &client{
		cfg: c, quorum: protocols.WeakQuorum(c.F), open: make(map[uint64]*asked), limit: initialLimit,
		timeout: timeout, maxTimeout: max(timeout, c.Options.Duration("client_timeout_max")),
	}
}

// Start implements protocols.Node.
func (x *client) Start(env protocols.Env, boot protocols.Boot) {
	x.env = env
	x.counter = boot.Timestamp()
	x.oldest = x.counter + 1
}

// Invoke implements protocols.Client.
func (x *client) Invoke(id uint64, op []byte) {
	x.counter++
	x.Resume(id, x.counter, op)
}

// Resume asks for an operation under its timestamp: package epoch hands on what was open when the members changed, oldest first.
func (x *client) Resume(id, timestamp uint64, op []byte) {
	x.oldest = min(x.oldest, timestamp)
	auth := x.env.Auth()
	r := protocols.Request{Client: x.env.Self(), Timestamp: timestamp, Op: op, Signed: true}
	d := r.Digest(auth)
	r.Auth = auth.Sign(protocols.TagRequest, d)
	m := &Signed{Request: r}
	m.MACs = auth.MACs(TagSigned, x.cfg.Replicas, m.digest(auth))
	q := &asked{id: id, message: m, replies: make([]answer, x.cfg.N)}
	x.env.Emit(protocols.Event{Kind: protocols.EventInvoked, Client: r.Client, Timestamp: r.Timestamp, Digest: d})
	x.queue = append(x.queue, q)
	x.send()
}

// send sends what the window allows.
func (x *client) send() {
	for len(x.queue) > 0 && len(x.open) < x.limit && x.queue[0].message.Request.Timestamp-x.oldest < window {
		q := x.queue[0]
		x.queue = x.queue[1:]
		t := q.message.Request.Timestamp
		x.open[t], q.sentAt = q, x.env.Now()
		x.env.Multicast(x.cfg.Replicas, q.message)
		q.retry = x.takeRetry()
		q.retry.Start(t, protocols.Nobody, smr.SendTime(len(q.message.Request.Op)))
	}
}

// takeRetry returns the Retry that was used last, or a new one if all are in use.
func (x *client) takeRetry() *probe.Retry {
	if n := len(x.idle); n > 0 {
		r := x.idle[n-1]
		x.idle = x.idle[:n-1]
		return r
	}
	r := probe.NewRetry(x.env, probe.Config{
		Replicas: x.cfg.Replicas, Timeout: x.timeout, Max: x.maxTimeout,
		Need: x.quorum, Reports: true, Timer: timerClient,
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
		if q := x.open[m.Timestamp]; q != nil && q.retry.OnBusy(e.From, m) {
			q.resent++
			x.env.Send(e.From, q.message)
		}
	}
}

// onReply handles REPLY (step 6).
func (x *client) onReply(r *protocols.Reply) {
	q := x.open[r.Timestamp]
	if q == nil {
		return
	}
	q.replies[r.Replica] = answer{true, r.View, r.Result}
	equal, view := 0, r.View
	for i := range q.replies {
		if a := &q.replies[i]; a.given && bytes.Equal(a.result, r.Result) {
			equal++
			view = min(view, a.view)
		}
	}
	if equal < x.quorum {
		return
	}
	q.retry.Stop(true)
	x.idle = append(x.idle, q.retry)
	x.adaptLimit(q, r.Replica)
	delete(x.open, r.Timestamp)
	for x.oldest <= x.counter && x.open[x.oldest] == nil && (len(x.queue) == 0 || x.oldest < x.queue[0].message.Request.Timestamp) {
		x.oldest++
	}
	x.env.Emit(protocols.Event{Kind: protocols.EventAccepted, View: view, Client: r.Client, Timestamp: r.Timestamp, Digest: q.message.Request.Known(x.env.Auth())})
	x.env.Complete(protocols.Completion{ID: q.id, Result: r.Result, View: view, Retransmissions: q.resent})
	x.send()
}

// adaptLimit adjusts the limit when a reply has completed a request. A high latency alone may be that of a long path.
// It indicates overload if it has grown, or if the client's own messages are queued. On a shared channel, more open
// requests would then take the airtime that ordering needs.
func (x *client) adaptLimit(q *asked, from protocols.NodeID) {
	latency := x.env.Now().Sub(q.sentAt)
	x.minLatency = min(cmp.Or(x.minLatency, latency), latency)
	slow := latency >= x.maxTimeout/4
	switch {
	case q.late || len(x.queue) == 0:
	case slow && protocols.QueueDelay(x.env, from) > 0:
		x.limit = max(x.limit-1, 1)
	case !slow:
		x.limit = min(x.limit+1, window)
	case latency <= x.minLatency*5/4: // a long path, on which each doubling takes long
		x.limit = min(x.limit+2, window)
	}
}

// Timeout implements protocols.Node: it probes, or retransmits to the nodes that may lack the request.
func (x *client) Timeout(t protocols.Timer) {
	q := x.open[t.Arg]
	if t.Kind != timerClient || q == nil {
		return
	}
	if oldest := x.open[x.oldest]; oldest == nil || !q.retry.Postpone(oldest.retry) {
		if to := q.retry.OnTimeout(t, x.cfg.Replicas); len(to) > 0 {
			q.resent++
			x.env.Multicast(to, q.message)
		}
	}
	if !q.late && q.retry.Unanswered() {
		q.late, x.limit = true, max(min(x.limit, len(x.open))/2, 1)
	}
}
