// SPDX-License-Identifier: Apache-2.0

package protocols

// SystemEventKind is the type of a SystemEvent.
type SystemEventKind uint8

// Kinds of system event.
const (
	// SystemSend: replica Node passes a message for replica Peer to its host, at the current time of its Env. All later
	// waiting, including for the sender's CPU and disk, counts as transit time.
	SystemSend SystemEventKind = iota + 1
	// SystemReceive: Peer starts handling a message from Node. There is no such event for a message that is lost,
	// rejected or discarded by a crash, and there are two for a duplicated message.
	SystemReceive
	// SystemHeal: the last known fault on the link from Node to Peer has ended.
	SystemHeal
	// SystemCrash: Node stops.
	SystemCrash
	// SystemRestart: Node starts a new incarnation; Boot describes the state of its log.
	SystemRestart
)

// SystemEvent is a protocol-independent event of a replica, or of a message or link between replicas.
type SystemEvent struct {
	Kind SystemEventKind
	// At is the time of the event. A host may let some nodes run ahead of others in virtual time, so events may be
	// reported out of order. However, the field At is never earlier than the field Now of a previously reported event.
	At, Now Time
	// Node is the affected replica or the sender; Peer is the receiver, or Nobody.
	Node, Peer NodeID
	// Message is an increasing sequence number per sender, shared by all copies of a message.
	Message uint64
	// Boot is the boot kind of a restarting replica. It is Fresh if an injected fault has erased the replica's log
	// without the replica noticing (amnesia).
	Boot BootKind
}

// SystemObserver is an Observer that also receives the events on which fault models are defined: crashes, restarts, and
// message delivery with its timing. Only the simulator supports it.
type SystemObserver interface {
	Observer
	// System is called for each event and must not retain it.
	System(ev *SystemEvent)
}

// RequestEvent is a step of a request on its way from a client to the replicas.
type RequestEvent struct {
	// The fields At and Now are as in SystemEvent. A request counts as sent when the client has finished processing it.
	At, Now Time
	// If the field Replica is [Nobody], the event records that the client sends the request, and Copies is the number of
	// receivers. Otherwise the event records that the replica starts to handle the request. Transit time is defined as
	// for a SystemEvent.
	Client, Replica NodeID
	Copies          int
	// Message is an increasing sequence number per client process, shared by all copies of a message.
	Message uint64
	Type    *MessageType
	Round   Round
}

// RequestObserver is an Observer that also sees the order in which requests reach replicas. It is notified when a
// client sends, and when a replica receives, a message whose type sets MessageType.Asks. Only the simulator supports
// it.
type RequestObserver interface {
	Observer
	// Request is called for each event and must not retain it.
	Request(ev *RequestEvent)
}
