// SPDX-License-Identifier: Apache-2.0

package protocols

// EventKind is the type of an Event.
type EventKind uint8

// Kinds of event that every protocol emits where they apply. Observers, traces
// and figures are built on them.
const (
	// EventExecuted: the node applied a request. Index is the request's position in the total order, counted from 1.
	// Client and Timestamp identify the request, and Digest is its digest.
	EventExecuted EventKind = iota + 1
	// EventRolledBack: the node rolled back everything above Index.
	EventRolledBack
	// EventFinal: everything up to Index is final at this node. If Root is set, Digest is the state root at Index.
	EventFinal
	// EventCommitted: slot Seq was decided in View, and Digest is the digest of its batch.
	EventCommitted
	// EventViewChange: the node started a view change to View. If the node does not vote in that view, the field Note is
	// NoteFollows or NoteLearns, and Peer is the primary. Index has the same meaning as in EventNewView.
	EventViewChange
	// EventNewView: the node entered View; Peer is the primary. With parallel instances, Index is the instance number;
	// requests are executed in the order that instance 0 decides. A recovered or wiped node emits this event or
	// EventViewChange in Start, or as soon as it has determined its view. A fresh node starts in view 0.
	EventNewView
	// EventCheckpoint: the checkpoint at slot Seq, with the given Digest, became stable.
	EventCheckpoint
	// EventTransfer: the node adopted a peer's state, which covers the requests up to Index.
	EventTransfer
	// EventInvoked: a client invoked the operation with Digest; Timestamp names the request.
	EventInvoked
	// EventAccepted: a client accepted a result for Timestamp.
	EventAccepted
	// EventSuspect: the node suspects Peer.
	EventSuspect
	// EventDuplicate: an ordered request was skipped, because it had already been executed or can never be executed.
	EventDuplicate
	// EventProtocol: a protocol-specific event, described by Note, with optional measurements in Numbers.
	EventProtocol
	// EventUnfit: the node's stored data is intact but was written by an incompatible program or configuration; Note
	// describes the mismatch. The host stops the node and leaves the disk unchanged.
	EventUnfit
)

// Values of Event.Note for EventViewChange.
const (
	// NoteFollows: the other replicas order requests in this view, while the node waits for the next view.
	NoteFollows = "follows"
	// NoteLearns: the node may not vote yet, because it lost its disk.
	NoteLearns = "learns"
)

var eventNames = [...]string{
	"?", "executed", "rolled-back", "final", "committed", "view-change", "new-view", "checkpoint",
	"transfer", "invoked", "accepted", "suspect", "duplicate", "protocol", "unfit",
}

func (k EventKind) String() string {
	if int(k) < len(eventNames) {
		return eventNames[k]
	}
	return eventNames[0]
}

// Values of Event.Note for an EventProtocol from a replica that lost its disk. Until the replica has recovered, it
// counts among the f faulty replicas. The replica emits NoteRecovered once, as soon as it votes in all instances again
// and has stored the state durably. If that state is a log that the replica has not executed yet, Event.Index is the
// log's last slot.
const (
	NoteLost      = "lost its disk"
	NoteRecovered = "recovered from a lost disk"
	// NoteEarlier is a value of Event.Note for EventInvoked: the client already sent the request in an earlier epoch,
	// where it may have been executed.
	NoteEarlier = "asked in an earlier epoch"
)

// NoteRotated is a value of Event.Note for EventProtocol: the node entered View, whose leader is Peer, in the regular
// rotation of leaders. Unlike EventNewView, it does not count as a view change.
const NoteRotated = "leader rotated"

// Values of Event.Note for an EventProtocol about reconfiguration: the replica is a member of epoch Event.Seq, or is no
// longer a member.
const (
	NoteMember   = "takes part in the epoch"
	NoteNoMember = "is no member any more"
)

// Values of Event.Note for an EventProtocol from a replica whose state differs from the state of f+1 other replicas, at
// a checkpoint or in a certificate. Index, if not 0, is the number of requests executed in that state.
const (
	NoteWrongState = "own state differs from the stable checkpoint"
	NoteWrongBlock = "own state differs from its certificate"
)

// Event is one transition of a node.
type Event struct {
	Kind EventKind
	// Path of the instance; filled in by the Env.
	Path      string
	View, Seq uint64
	Index     uint64
	Client    NodeID
	Timestamp uint64
	Digest    Digest
	// Root indicates that Digest is a state root.
	Root bool
	Peer NodeID
	Note string
	// Numbers holds protocol-specific measurements for results, or is nil.
	Numbers Numbers
}

// Observer watches a run. Observers are called synchronously by the simulator,
// in virtual-time order; they must not keep the event.
type Observer interface {
	// Observe is called for every event of every node.
	Observe(at Time, node NodeID, ev *Event)
	// Finish is called once at the end and returns the violations found.
	Finish(at Time) []Violation
}

// SendObserver is an Observer that also sees sent messages. The simulator calls Sent for each message whose type sets
// MessageType.Once or MessageType.Evidence, before any copy is received. The call happens when the message leaves its
// lane, that is, once the lane's earlier log records are durable; a message lost in a crash before then is not
// reported. A host may let some nodes run ahead of others in virtual time, so calls for different nodes are not always
// in time order.
type SendObserver interface {
	Observer
	// Sent is called once per message, regardless of the number of receivers; m must not be changed.
	Sent(at Time, node NodeID, path string, mt *MessageType, m WireMessage)
}

// LiarObserver is an Observer that distinguishes Byzantine replicas from replicas that will suffer amnesia (lose the
// record of the messages that they signed). Both kinds are faulty, but a replica with amnesia follows the protocol
// until the loss. A host that can distinguish the two kinds calls the method Liars before the run; otherwise all faulty
// replicas count as Byzantine.
type LiarObserver interface {
	Observer
	Liars(isByzantine func(NodeID) bool)
}

// Violation is a broken invariant.
type Violation struct {
	// Invariant is its name: agreement, integrity, validity, root, liveness, ...
	Invariant string
	At        Time
	Node      NodeID
	Detail    string
}
