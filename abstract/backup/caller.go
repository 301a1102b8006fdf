// SPDX-License-Identifier: Apache-2.0

package backup

import (
	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/protocols"
)

// caller is the client side of a Backup. It submits requests through the inner client and collects the RESPs.
type caller struct {
	c             *abstract.Client
	inner         protocols.Client
	answers       abstract.Answers
	request       *abstract.Req
	pendingOps    [][]byte      // parts of the request that are not submitted yet
	inFlight      bool          // the inner client has an outstanding operation
	requestQueued bool          // a new request waits for that operation to complete
	env           protocols.Env // the inner client's environment
	id            uint64        // id and timestamp of the last inner operation
	invokedAt     protocols.Time
}

func newCaller(c *abstract.Client, inner *protocols.Entry) *caller {
	in := innerConfig(c.Config(), inner, c.Config().NewApplication)
	return &caller{c: c, inner: inner.NewClient(in), answers: abstract.NewAnswers(in.N, protocols.WeakQuorum(in.F))}
}

// Start implements abstract.Caller.
func (b *caller) Start(env protocols.Env, boot protocols.Boot) {
	// A resumed client's inner timestamps must exceed its earlier ones. A request may have used several, so the offset
	// is doubled. Hosts use offsets below 1<<30.
	boot.Offset = mergedRepliesFlag | boot.Offset<<1
	b.env, b.id = env.Sub(abstract.InnerPath), boot.Timestamp()
	b.inner.Start(innerEnv{Env: b.env, onComplete: b.onInnerComplete}, boot)
}

// Call implements abstract.Caller. A retransmission is ordered as a new inner request, because the RESPs to the first
// may have been lost.
func (b *caller) Call(m *abstract.Req, again bool) {
	if !again {
		b.answers.Reset()
		b.request = m
	}
	if b.inFlight {
		b.requestQueued = b.requestQueued || !again // an in-flight request needs no retransmission
		return
	}
	b.requestQueued = false
	b.pendingOps = splitRequest(Ask{Instance: m.Instance, Timestamp: m.Request.Timestamp, Op: m.Request.Op, Init: m.Init})
	b.invoke()
}

// invoke passes the next operation to the inner client.
func (b *caller) invoke() {
	op := b.pendingOps[0]
	b.pendingOps[0], b.pendingOps, b.inFlight = nil, b.pendingOps[1:], true
	b.id, b.invokedAt = b.id+1, b.c.Env().Now()
	b.inner.Invoke(b.id, op)
}

func (b *caller) onInnerComplete(protocols.Completion) {
	b.inFlight = false
	b.c.NoteInnerLatency(b.c.Env().Now().Sub(b.invokedAt))
	if b.requestQueued {
		b.Call(b.request, true)
	} else if len(b.pendingOps) > 0 {
		b.invoke()
	}
}

// Hint directs the inner client to a new primary immediately, by simulating that primary's reply to a probe.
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
