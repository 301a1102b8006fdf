// SPDX-License-Identifier: Apache-2.0

package abstract

import "github.com/edgebft/edgebft/protocols"

// Caller is the client side of one kind of instance.
type Caller interface {
	// Start is called once per incarnation.
	Start(env protocols.Env, boot protocols.Boot)
	// Call sends or retransmits a request to the current instance.
	Call(m *Req, again bool)
	// Receive handles a reply from the current instance, and all messages of an inner protocol.
	Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) Outcome
	// InnerTimeout handles timers of an inner protocol.
	InnerTimeout(t protocols.Timer)
}

// Outcome is the status of a client's request after a reply.
type Outcome struct {
	// Committed indicates that the request has committed. Result is its reply, Position its position in the history,
	// and History the digest of the history up to there.
	Committed bool
	Result    []byte
	Position  uint64
	History   protocols.Digest
	// Hopeless indicates that the replies can no longer match.
	Hopeless bool
}

// PlainCaller provides no-op defaults for a Caller to embed.
type PlainCaller struct{}

// Start implements Caller.
func (PlainCaller) Start(protocols.Env, protocols.Boot) {}

// Receive implements Caller.
func (PlainCaller) Receive(*protocols.Envelope, protocols.Message, protocols.Verdicts) Outcome {
	return Outcome{}
}

// InnerTimeout implements Caller.
func (PlainCaller) InnerTimeout(protocols.Timer) {}
