// SPDX-License-Identifier: Apache-2.0

package kit

import (
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
)

// Protocol holds the consensus rules of one replica. The kit calls its methods from a single goroutine. They must be
// deterministic: no goroutines, no time or randomness except from [Replica.Env], and no dependence on map order.
//
// If a Protocol also implements [protocols.Bounded], simulations check the sizes of its tables.
type Protocol interface {
	// Start is called once, before the first Receive or Step. After a restart it is called after Restore and Replay, and
	// its argument holds the records that were passed to [Replica.Persist], oldest first. Decisions are logged lazily, so
	// a logged vote may be for a slot beyond the next undecided slot. The replica must still never contradict that vote.
	Start(votes []protocols.Record)
	// Receive handles a message from another replica. The sender is authenticated, but may be Byzantine. Messages are
	// shared and must not be modified. The host verifies the signatures and MACs that MessageType.Parts lists, and a
	// message is dropped if one of them is invalid.
	Receive(from protocols.NodeID, m protocols.Message)
	// Step applies every rule that is enabled: propose, vote, decide, start or stop timers. It is called after Start
	// and after each message, request and timer.
	Step()

	// View returns the current view and its leader, for clients, status reports and observers.
	View() (view uint64, leader protocols.NodeID)
	// Busy reports whether the replica waits for other replicas even if no request is queued, for example because it
	// voted for a block that is not decided yet. A busy replica that makes no progress broadcasts its [Status].
	Busy() bool
	// Position returns the values for Status.Position and Status.Detail. The position is usually the current view or
	// slot. The replica must never have voted beyond its position, even before a restart, since
	// [Replica.RecoveryHorizon] relies on that.
	Position() (position uint64, detail [2]uint64)
	// Retransmit sends a peer the messages that the peer lacks according to its status: decisions
	// ([Replica.SendDecisions]), certificates, the proposal and this replica's own votes ([Replica.Resend]). The peer may
	// also be ahead.
	Retransmit(to protocols.NodeID, s Status)

	// Checkpoint returns the data that Restore needs to resume after the slot that is being decided, such as the id
	// and view of its block. It is called from [Replica.Decide]. The data must be identical at all correct replicas,
	// may be empty, and is limited to 64 KiB.
	Checkpoint() []byte
	// Restore resumes after a checkpoint, on restart or state transfer. [Replica.Decided] already returns the
	// checkpoint's slot.
	Restore(data []byte)
	// NewDecision returns an empty message of the type that the protocol passes to [Replica.Decide].
	NewDecision() protocols.WireMessage
	// Replay is called on restart with each logged decision, and must pass it to [Replica.Decide] again. It must ignore a
	// decision that is not for the next slot, and must not vote.
	Replay(decision protocols.WireMessage)
}

// Status is the progress that a peer reports. A Byzantine peer can report any values.
type Status struct {
	// Decided is the peer's last decided slot.
	Decided uint64
	// Position and Detail are the results of the peer's Protocol.Position. The kit does not interpret Detail.
	Position uint64
	Detail   [2]uint64
	// Recovering is set if the peer lost its disk and does not vote yet.
	Recovering bool
}

// protocolAdapter adapts a Protocol to slots.Protocol.
type protocolAdapter struct {
	Protocol
	r *Replica
}

func (c *protocolAdapter) Note() []byte                     { return c.Checkpoint() }
func (c *protocolAdapter) Skip(note []byte)                 { c.Restore(note) }
func (c *protocolAdapter) NewRecord() protocols.WireMessage { return c.NewDecision() }
func (c *protocolAdapter) Recall(m protocols.WireMessage)   { c.Replay(m) }

func (c *protocolAdapter) Help(to protocols.NodeID, s *slots.Status) {
	c.Retransmit(to, Status{Decided: s.Decided, Position: s.Position, Detail: s.Detail, Recovering: s.Learns})
}

func (c *protocolAdapter) Tick() {
	if c.r.OnTick != nil {
		c.r.OnTick()
	}
}

// orderer adapts a Protocol to smr.Orderer.
type orderer struct {
	*slots.Base
	p     Protocol
	types []protocols.MessageType
}

// Start also checks that Protocol.NewDecision returns a declared message type. Without this check, the error would show
// only on a restart after a snapshot.
func (o *orderer) Start(env protocols.Env, boot protocols.Boot) {
	m := o.p.NewDecision()
	if m == nil || !slices.ContainsFunc(o.types, func(t protocols.MessageType) bool { return t.Tag == m.Tag() }) {
		o.Env = env
		slots.Refuse(o.Base, fmt.Sprintf("Protocol.NewDecision returned %T, which kit.Spec.Messages does not declare", m))
		return
	}
	o.Base.Start(env, boot)
}

func (o *orderer) View() uint64 {
	view, _ := o.p.View()
	return view
}

func (o *orderer) Primary() protocols.NodeID {
	_, leader := o.p.View()
	return leader
}

func (o *orderer) Bounds(dst []protocols.Bound) []protocols.Bound {
	dst = o.Base.Bounds(dst)
	if b, ok := o.p.(protocols.Bounded); ok {
		return b.Bounds(dst)
	}
	return dst
}
