// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"bytes"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// client sends signed requests to all nodes, several at a time, and takes a result that f+1
// of them agree on.
type client struct {
	cfg           *protocols.Config
	env           protocols.Env
	quorum        int
	timeout, most time.Duration

	counter uint64 // incarnation in the upper half
	oldest  uint64 // no request below it is open
	open    map[uint64]*asked
	queue   []*asked // not sent yet: the nodes remember window requests of a client
	usual   time.Duration
}

// asked is an open request.
type asked struct {
	id      uint64
	message *Signed
	replies []answer // per node
	sent    protocols.Time
	wait    time.Duration
	resent  int
	timer   protocols.TimerID
}

type answer struct {
	given  bool
	view   uint64
	result []byte
}

const timerClient uint32 = 0x0540

// Outstanding is how many requests a client may have open.
const Outstanding = 64

func newClient(c *protocols.Config) *client {
	first := c.Options.Duration("client_timeout")
	return &client{
		cfg: c, quorum: protocols.WeakQuorum(c.F), timeout: first, most: max(first, c.Options.Duration("client_timeout_max")),
		open: make(map[uint64]*asked),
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
	for len(x.queue) > 0 && x.queue[0].message.Request.Timestamp-x.oldest < window {
		q := x.queue[0]
		x.queue = x.queue[1:]
		t := q.message.Request.Timestamp
		x.open[t] = q
		q.sent, q.wait = x.env.Now(), min(max(x.timeout+smr.SendTime(len(q.message.Request.Op)), 4*x.usual), x.most)
		x.env.Multicast(x.cfg.Replicas, q.message)
		q.timer = x.env.SetTimer(q.wait, timerClient, t)
	}
}

// Receive implements protocols.Node.
func (x *client) Receive(e *protocols.Envelope, m protocols.Message, _ protocols.Verdicts) {
	if r, ok := m.(*protocols.Reply); ok && e.From.IsReplica() && int(e.From) < x.cfg.N && r.Replica == e.From && r.Client == x.env.Self() {
		x.onReply(r)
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
	x.env.CancelTimer(q.timer)
	delete(x.open, r.Timestamp)
	for x.oldest <= x.counter && x.open[x.oldest] == nil && (len(x.queue) == 0 || x.oldest < x.queue[0].message.Request.Timestamp) {
		x.oldest++
	}
	x.usual = (x.usual + x.env.Now().Sub(q.sent)) / 2
	x.env.Emit(protocols.Event{Kind: protocols.EventAccepted, View: view, Client: r.Client, Timestamp: r.Timestamp, Digest: q.message.Request.Known(x.env.Auth())})
	x.env.Complete(protocols.Completion{ID: q.id, Result: r.Result, View: view, Retransmissions: q.resent})
	x.send()
}

// Timeout implements protocols.Node: the request goes to all nodes once more.
func (x *client) Timeout(t protocols.Timer) {
	q := x.open[t.Arg]
	if t.Kind != timerClient || q == nil {
		return
	}
	q.resent++
	x.env.Multicast(x.cfg.Replicas, q.message)
	q.wait = min(2*q.wait, x.most)
	q.timer = x.env.SetTimer(q.wait, timerClient, t.Arg)
}
