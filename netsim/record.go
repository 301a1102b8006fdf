// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"fmt"

	"github.com/edgebft/edgebft/protocols"
)

// RecordKind is the type of a Record.
type RecordKind uint8

// Kinds of record.
const (
	RecordStart   RecordKind = iota + 1 // a lane started
	RecordMessage                       // a message was handled
	RecordReject                        // a message failed admission
	RecordLocal                         // a post, self-addressed message, notice or check result was handled
	RecordTimer                         // a timer was handled
	RecordLoad                          // a Load was woken
	RecordCheck                         // application signatures were checked as a step
	RecordSend                          // a step sent copies of a message (Sink only)
	RecordDrop                          // a message copy was dropped; Drop holds the reason
	RecordEvent                         // a node emitted Event (Sink only)
	RecordFault                         // a fault began or ended; Note describes it
	RecordReceive                       // a rate-limited NIC received a message copy, from At to End (Sink only)
)

var recordNames = [...]string{
	"?", "start", "message", "reject", "local", "timer", "load", "check", "send", "drop", "event", "fault", "receive",
}

func (k RecordKind) String() string {
	if int(k) < len(recordNames) {
		return recordNames[k]
	}
	return recordNames[0]
}

var recordKinds = [...]RecordKind{
	stepStart: RecordStart, stepMessage: RecordMessage, stepRejected: RecordReject, stepLocal: RecordLocal,
	stepTimer: RecordTimer, stepLoadTimer: RecordLoad, stepSignatureCheck: RecordCheck,
}

// Record is one line of the full trace.
type Record struct {
	Kind RecordKind
	// For a step, Ready is when its input became available, At when the step began, and End when its lane was free
	// again. At minus Ready is the queueing delay.
	//
	// For a RecordReceive, Ready is when the first packet reached the NIC, which is also when the record is emitted. At
	// is when the NIC had finished the earlier messages and began to receive this one.
	At, End, Ready protocols.Time
	// Process is the index in Sim.Nodes of the affected process, -1 for the network. All clients of one ClientsSpec are
	// one process.
	Process int
	Node    protocols.NodeID
	Lane    int
	// Step groups the records of one step: its sends, drops and events come before the record of the step itself, with
	// the same number. 0 means no step.
	Step uint64
	// Peer is the other end of a message, or Nobody.
	Peer protocols.NodeID
	// Type is nil if the record is not about a message.
	Type *protocols.MessageType
	Path string
	// Size of the frame in bytes.
	Size int
	// Key is the tie-breaking key of the handled input, which is a stable id of the event.
	Key uint64
	// Message links a RecordSend to the records of its copies: all records of one Send have the same value. It is 0 in
	// other records.
	Message uint64
	// Content is the trace hash of the message.
	Content uint64
	// Copies is the number of recipients of a RecordSend.
	Copies int
	// Round is the protocol round of a RecordSend, or zero if the message type defines none.
	Round protocols.Round
	// Altered marks a RecordSend of a Byzantine node whose message differs from the protocol's output at this moment.
	// Note describes the difference if the protocol sent a message of this type.
	Altered bool
	// Waiting is the number of items in the lane's inbox when a step began; mode Fast mostly bypasses the inbox.
	// Sending is when the host's NIC will have sent all that it holds at the end of the step. In some runs, such as
	// those with faults, the step's own messages reach the NIC later, and show only in the next step's record.
	Waiting int
	Sending protocols.Time
	Drop    DropReason
	Event   *protocols.Event // valid during the call only
	Note    string
}

// TraceSink receives the full trace of a time window, in execution order. In mode Fast, At may decrease slightly
// between records of different nodes. The record is valid only during the call.
type TraceSink interface {
	Record(r *Record)
}

// TraceIntroducer is a TraceSink that receives the list of processes once, before the first record.
type TraceIntroducer interface {
	Introduce(nodes []NodeInfo)
}

// traceOutput is the state for writing trace records. It does not affect the trace hash.
type traceOutput struct {
	ring            *recordRing // nil with Config.NoRing
	hasSink         bool
	intendedMessage protocols.WireMessage // message that a Byzantine node's protocol intends to send
}

// writeToSink passes s.scratch.record to Config.Sink if the record is within the sink's time window.
func (s *Sim) writeToSink() {
	if s.current.active {
		s.scratch.record.Step = s.counts.steps
	}
	if at := s.scratch.record.At; at >= s.cfg.SinkFrom && (s.cfg.SinkTo == 0 || at < s.cfg.SinkTo) {
		s.cfg.Sink.Record(&s.scratch.record)
	}
}

// messageID returns the non-zero id of one Send, for Record.Message.
func messageID(src int32, counter uint64) uint64 { return mix64(uint64(uint32(src))<<40^counter) | 1 }

// String renders a record as readable text.
func (r *Record) String() string {
	if r.Event != nil {
		return r.eventString()
	}
	t := fmt.Sprintf("%5d.%06d ms  %-6s", r.At/1e6, r.At%1e6, r.Node.Name())
	if r.Lane > 0 {
		t += fmt.Sprintf(" lane %d", r.Lane)
	}
	t += "  " + r.Kind.String()
	if r.Type != nil {
		t += " " + r.Type.Name
		switch {
		case r.Kind == RecordSend && r.Peer == protocols.Nobody:
			t += fmt.Sprintf(" to %d nodes", r.Copies)
		case r.Kind == RecordSend:
			t += " to " + r.Peer.Name()
		default:
			t += " from " + r.Peer.Name()
		}
		t += fmt.Sprintf(", %d B", r.Size)
	}
	if r.Kind == RecordDrop {
		t += " (" + r.Drop.String() + ")"
	}
	if r.Note != "" {
		t += " " + r.Note
	}
	return t
}

// Role returns the role of a node ("replica", "client" or "agent") and its number within that role. The role is "" for
// Nobody.
func Role(id protocols.NodeID) (role string, number int) {
	switch {
	case id.IsReplica():
		return "replica", int(id)
	case id.IsClient():
		return "client", int(id - protocols.FirstClient)
	case id >= protocols.FirstAgent:
		return "agent", int(id - protocols.FirstAgent)
	}
	return "", 0
}

func (r *Record) eventString() string {
	ev := r.Event
	t := fmt.Sprintf("%5d.%06d ms  %-6s  %s", r.At/1e6, r.At%1e6, r.Node.Name(), ev.Kind)
	if ev.View > 0 {
		t += fmt.Sprintf(" view %d", ev.View)
	}
	if ev.Seq > 0 {
		t += fmt.Sprintf(" slot %d", ev.Seq)
	}
	if ev.Index > 0 {
		t += fmt.Sprintf(" index %d", ev.Index)
	}
	if ev.Timestamp > 0 {
		t += fmt.Sprintf(" request %d of %s", ev.Timestamp, ev.Client.Name())
	}
	if ev.Note != "" {
		t += ": " + ev.Note
	}
	return t
}
