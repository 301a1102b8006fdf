// SPDX-License-Identifier: Apache-2.0

package abstract

import "github.com/edgebft/edgebft/protocols"

// Kind defines how one kind of instance orders and answers requests in the common case. The framework does everything
// else.
type Kind struct {
	Name, Doc string
	// Base names the built-in kind of which this one is a modified copy, or is empty. Workloads, gateways, compositions
	// and checks then treat it like that kind.
	Base string
	// Delays returns the number of one-way message delays of a request in the common case. A client's initial timeout
	// is this number times the option delta.
	Delays func(n, f int) int
	// Messages, Options, Points and Attacks are the message types, options, failpoints and attacks specific to this
	// kind.
	Messages []protocols.MessageType
	Options  []protocols.Option
	Points   []protocols.Point
	Attacks  []protocols.Attack
	// NewInstance returns the replica side. The returned value serves all successive instances at one position of a
	// composition.
	NewInstance func(x *Replica) Instance
	// NewCaller returns the client side.
	NewCaller func(c *Client) Caller
	// Final indicates that all correct replicas execute the instance's requests in the same order and never roll them
	// back. PANICs do not stop such an instance: it completes by itself.
	Final bool
	// Queues indicates that one replica orders the requests of all clients, so that a client may wait for its answer
	// even without faults.
	Queues bool
	// Sequential indicates that a batch passes through the replicas in sequence. Derived timeouts then allow for the
	// length of that path, and for the time to transmit the batch at each hop.
	Sequential bool
	// Responds indicates that every replica answers clients by Replica.Respond, so that it can repeat a lost answer
	// without getting the request again.
	Responds bool
	// SharesBatches indicates that, without faults, all replicas pass the same batches to Replica.Append. A batch can
	// then be certified as one block. Replicas whose batches differ get different history digests, and commit nothing.
	SharesBatches bool
	// Inner is the protocol that instances contain, if any; its nodes run at the path InnerPath.
	Inner *protocols.Entry
}

func (k *Kind) baseName() string {
	if k.Base != "" {
		return k.Base
	}
	return k.Name
}

// InnerPath is the label of the protocol inside an instance.
const InnerPath = "inner"

// Instance is the replica side of one kind. Start, Inner and InnerTimeout may be called at any time. The other calls
// concern the current instance, Replica.Number, while it is running. Embed Plain for the methods that a kind does not
// need.
type Instance interface {
	// Start is called once per incarnation, before anything else.
	Start(env protocols.Env, boot protocols.Boot)
	// Begin is called when instance Replica.Number starts. recovered is set if it had already started in an earlier
	// incarnation.
	Begin(recovered bool)
	// Request handles a client's REQ.
	Request(e *protocols.Envelope, m *Req)
	// Receive handles a message of the kind's own types.
	Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts)
	// Flush is called after Replica.Later.
	Flush()
	// Inner and InnerTimeout handle the inner protocol's messages and timers.
	Inner(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts)
	InnerTimeout(t protocols.Timer)
	// Resume signals that a request which Replica.Ordered deferred can be retried.
	Resume()
	// Why is called when the instance stops for reason r. It returns the reason to sign in the ABORT, usually r.
	Why(r Reason) Reason
}

// Plain provides no-op defaults for an Instance to embed.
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

// Carrier is a message between the replicas of an instance. It names the instance and may carry the proof that starts
// it, for receivers that have not started it yet.
type Carrier interface {
	protocols.Message
	Of() (instance uint64, init []Abort)
}
