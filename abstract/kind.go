// SPDX-License-Identifier: Apache-2.0

package abstract

import "github.com/edgebft/edgebft/protocols"

// Kind is one kind of instance: how it gets requests ordered and answered as long as all
// is well. Everything else is the framework's.
type Kind struct {
	Name, Doc string
	// Delays is the number of one-way delays of a request in the common case: clients
	// wait for so many times the assumed largest delay before they panic.
	Delays func(n, f int) int
	// Messages are the kind's own types, Options its own options, Points its own points, and
	// Attacks what its replicas can do in its own terms.
	Messages []protocols.MessageType
	Options  []protocols.Option
	Points   []protocols.Point
	Attacks  []protocols.Attack
	// NewInstance returns a replica's part. It serves all instances of the kind at one
	// place of a composition, one after the other.
	NewInstance func(x *Replica) Instance
	// NewCaller returns a client's part.
	NewCaller func(c *Client) Caller
	// Final says that what is executed in such an instance is in the same order at all
	// correct replicas for ever. PANICs do not stop it: it completes by itself.
	Final bool
	// Queues says that one replica orders the requests of all clients, so that a client may wait for its
	// answer while all is well.
	Queues bool
	// Responds says that every replica answers clients by Replica.Respond, so that it can repeat a lost answer without
	// getting the request again.
	Responds bool
	// Inner is the protocol that instances contain, if any; its nodes run at the path
	// InnerPath.
	Inner *protocols.Entry
}

// InnerPath is the label of the protocol inside an instance.
const InnerPath = "inner"

// Instance is the replica's part of one kind. All calls are about the present instance,
// Replica.Number, which has begun and is not stopped, except Start and messages and timers
// of an inner protocol, which come at any time. Embed Plain for what a kind does not need.
type Instance interface {
	// Start is called once per life, before anything else.
	Start(env protocols.Env, boot protocols.Boot)
	// Begin says that instance Replica.Number has begun. recovered is set if it had done so
	// in an earlier life.
	Begin(recovered bool)
	// Request handles REQ of a client.
	Request(e *protocols.Envelope, m *Req)
	// Receive handles a message of the kind's own types.
	Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts)
	// Flush is called after Replica.Later.
	Flush()
	// Inner handles messages, and InnerTimeout timers, of the inner protocol.
	Inner(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts)
	InnerTimeout(t protocols.Timer)
	// Resume says that something which Replica.Ordered refused may be possible now.
	Resume()
	// Why returns the reason that an ABORT gives if the instance is stopped now for
	// another one.
	Why(r Reason) Reason
}

// Plain does nothing; kinds embed it.
type Plain struct{}

// Start implements Instance.
func (Plain) Start(protocols.Env, protocols.Boot) {}

// Begin implements Instance.
func (Plain) Begin(bool) {}

// Request implements Instance.
func (Plain) Request(*protocols.Envelope, *Req) {}

// Receive implements Instance.
func (Plain) Receive(*protocols.Envelope, protocols.Message, protocols.Verdicts) {}

// Inner implements Instance.
func (Plain) Inner(*protocols.Envelope, protocols.Message, protocols.Verdicts) {}

// InnerTimeout implements Instance.
func (Plain) InnerTimeout(protocols.Timer) {}

// Flush implements Instance.
func (Plain) Flush() {}

// Resume implements Instance.
func (Plain) Resume() {}

// Why implements Instance.
func (Plain) Why(r Reason) Reason { return r }

// Carrier is a message between replicas of an instance. It names the instance, and may
// bring the proof that the instance began with to a replica that has not seen it.
type Carrier interface {
	protocols.Message
	Of() (instance uint64, init []Abort)
}
