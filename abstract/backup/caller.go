// SPDX-License-Identifier: Apache-2.0

package backup

import (
	"time"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/protocols"
)

// caller is the client side of a Backup. It submits requests through the inner client and collects the RESPs.
type caller struct {
	client        *abstract.Client
	innerClient   protocols.Client
	answers       abstract.Answers
	request       *abstract.Req
	pendingOps    [][]byte      // parts of the request that are not submitted yet
	inFlight      bool          // set while the inner client has an outstanding operation
	requestQueued bool          // set while a new request waits for the inner client to become idle
	env           protocols.Env // the inner client's environment
	lastInnerID   uint64        // id of the last inner operation, which is also its timestamp
	invokedAt     protocols.Time
}

func newCaller(c *abstract.Client, inner *protocols.Entry) *caller {
	in := innerConfig(c.Config(), inner, c.Config().NewApplication)
	return &caller{
		client: c, innerClient: inner.NewClient(in), answers: abstract.NewAnswers(in.N, protocols.WeakQuorum(in.F)),
	}
}

// Start implements abstract.Caller.
func (b *caller) Start(env protocols.Env, boot protocols.Boot) {
	// After a client resumes, its timestamps in the inner protocol must exceed those that it used before. One request
	// may have consumed several of them, so double the timestamp offset. Hosts use offsets below 1<<30, so the result
	// does not overlap the flag.
	boot.Offset = mergedRepliesFlag | boot.Offset<<1
	b.env, b.lastInnerID = env.Sub(abstract.InnerPath), boot.Timestamp()
	b.innerClient.Start(innerEnv{Env: b.env, onComplete: b.onInnerComplete}, boot)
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
	b.lastInnerID, b.invokedAt = b.lastInnerID+1, b.client.Env().Now()
	b.innerClient.Invoke(b.lastInnerID, op)
	if inner, ok := b.innerClient.(interface{ Backdate(time.Duration) }); ok {
		inner.Backdate(b.client.Waited())
	}
}

func (b *caller) onInnerComplete(done protocols.Completion) {
	b.inFlight = false
	b.client.NoteInnerCompletion(b.client.Env().Now().Sub(b.invokedAt), done.Retransmissions > 0)
	if b.requestQueued {
		b.Call(b.request, true)
	} else if len(b.pendingOps) > 0 {
		b.invoke()
	}
}

// Hint directs the inner client to a new primary immediately, by simulating that primary's reply to a probe.
func (b *caller) Hint(primary protocols.NodeID) {
	e := &protocols.Envelope{From: primary, To: b.env.Self(), Path: b.env.Path()}
	b.innerClient.Receive(e, &probe.Busy{Timestamp: b.lastInnerID, Leads: true}, protocols.Verdicts{})
}

// Receive implements abstract.Caller.
func (b *caller) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) abstract.Outcome {
	if e.Path != b.client.Env().Path() {
		inner, resp := splitMergedReply(m)
		from := e.From
		b.innerClient.Receive(e, inner, v)
		if resp != nil {
			b.client.Receive(&protocols.Envelope{From: from, To: b.client.Env().Self(), Path: b.client.Env().Path()},
				resp, v)
		}
		return abstract.Outcome{}
	}
	if r, ok := m.(*abstract.Resp); ok {
		return b.answers.Add(b.client.Env().Auth(), e.From, r, b.request)
	}
	return abstract.Outcome{}
}

// InnerTimeout implements abstract.Caller.
func (b *caller) InnerTimeout(t protocols.Timer) { b.innerClient.Timeout(t) }
