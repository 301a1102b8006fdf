// SPDX-License-Identifier: Apache-2.0

package backup

import (
	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/protocols"
)

// caller is the client's part: a client of the inner protocol gets the request ordered, and
// replicas answer for the instance.
type caller struct {
	c       *abstract.Client
	inner   protocols.Client
	answers abstract.Answers
	request *abstract.Req
	ops     [][]byte      // of the request, that the inner client has yet to get
	busy    bool          // the inner client has a request open
	again   bool          // and is to get another one then
	env     protocols.Env // of the inner client
	id      uint64        // and timestamp of its last request
	invoked protocols.Time
}

func newCaller(c *abstract.Client, inner *protocols.Entry) *caller {
	in := nested(c.Config(), inner, c.Config().NewApplication)
	return &caller{c: c, inner: inner.NewClient(in), answers: abstract.NewAnswers(in.N, protocols.WeakQuorum(in.F))}
}

// Start implements abstract.Caller.
func (b *caller) Start(env protocols.Env, boot protocols.Boot) {
	// A client that resumes at an offset must pass its earlier inner timestamps, of which a request may have used several.
	// Hosts use offsets below 1<<30.
	boot.Offset = mergesReplies | boot.Offset<<1
	b.env, b.id = env.Sub(abstract.InnerPath), boot.Timestamp()
	b.inner.Start(quiet{Env: b.env, done: b.completed}, boot)
}

// Call implements abstract.Caller. Once more is a new request to the inner protocol, since
// the answers to the old one may have been lost.
func (b *caller) Call(m *abstract.Req, again bool) {
	if !again {
		b.answers.Reset()
		b.request = m
	}
	if b.busy {
		b.again = b.again || !again // a request that is under way needs no repetition
		return
	}
	b.ops, b.again = split(Ask{Instance: m.Instance, Timestamp: m.Request.Timestamp, Op: m.Request.Op, Init: m.Init}), false
	b.invoke()
}

// invoke passes the next operation to the inner client.
func (b *caller) invoke() {
	op := b.ops[0]
	b.ops[0], b.ops, b.busy = nil, b.ops[1:], true
	b.id, b.invoked = b.id+1, b.c.Env().Now()
	b.inner.Invoke(b.id, op)
}

func (b *caller) completed(protocols.Completion) {
	b.busy = false
	b.c.NoteInnerLatency(b.c.Env().Now().Sub(b.invoked))
	if b.again {
		b.Call(b.request, true)
	} else if len(b.ops) > 0 {
		b.invoke()
	}
}

// Hint answers the inner client's first probe in advance, so that it sends its request to the primary now.
func (b *caller) Hint(primary protocols.NodeID) {
	e := &protocols.Envelope{From: primary, To: b.env.Self(), Path: b.env.Path()}
	b.inner.Receive(e, &probe.Busy{Timestamp: b.id, Leads: true}, protocols.Verdicts{})
}

// Receive implements abstract.Caller.
func (b *caller) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) abstract.Outcome {
	if e.Path != b.c.Env().Path() {
		inner, resp := unmerge(m)
		from := e.From
		if b.inner.Receive(e, inner, v); resp != nil {
			b.c.Receive(&protocols.Envelope{From: from, To: b.c.Env().Self(), Path: b.c.Env().Path()}, resp, v)
		}
		return abstract.Outcome{}
	}
	if r, ok := m.(*abstract.Resp); ok {
		return b.answers.Add(b.c.Env().Auth(), e.From, r, b.request)
	}
	return abstract.Outcome{}
}

// InnerTimeout implements abstract.Caller.
func (b *caller) InnerTimeout(t protocols.Timer) { b.inner.Timeout(t) }
