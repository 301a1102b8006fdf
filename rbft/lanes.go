// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"strconv"

	"github.com/edgebft/edgebft/protocols"
)

// Lanes of a node. Each module of the paper has one; the instances follow.
const (
	laneExecution = iota
	laneVerification
	lanePropagation
	laneMonitor
	laneInstances
)

// lanes names them.
func lanes(c *protocols.Config) []string {
	list := []string{"execution", "verification", "propagation", "monitoring"}
	for k := range instances(c) {
		list = append(list, "instance "+strconv.Itoa(k))
	}
	return list
}

// What lanes tell each other. A post is handled after all that its sender posted to the same
// lane before; nothing orders the posts of different lanes.
type (
	// accepted, from verification to propagation: the client itself has sent this request,
	// and the signature is good.
	accepted struct{ request *protocols.Request }
	// probed, from verification to propagation: a client still waits for the result of this request.
	probed struct {
		key   protocols.RequestKey
		round uint32
	}
	// begin, from execution to every instance: go on with the log, or without it.
	begin struct{ lost bool }
	// noted, from an instance to execution: it will remember the loss.
	noted struct{ instance int }
	// able, from an instance to execution: it has not lost its disk, or has recovered from that.
	able struct{ recovered bool }
	// repeat, from propagation to execution: a client asks again for what was executed.
	repeat struct{ key protocols.RequestKey }
	// ready, from propagation to execution and monitoring: of these there are f+1 copies, or
	// an instance has ordered them.
	ready struct {
		idents   []Ident
		requests []*protocols.Request
	}
	// receiving, from propagation to monitoring: copies of open requests keep arriving.
	receiving struct{}
	// dispatched, from monitoring to every instance: order these.
	dispatched struct {
		idents   []Ident
		requests []protocols.Request // the same in identifier form, shared by the instances
	}
	// wanted, from instances and execution to propagation: these are missing here.
	wanted struct {
		idents []Ident
		order  bool // they are ordered, and have to be executed
	}
	// ordered, from an instance to monitoring.
	ordered struct {
		instance int
		slot     uint64
		idents   []Ident
	}
	// delivered, from the master to execution: the batch of a slot.
	delivered struct{ *OrderedRecord }
	// stable, from the master to execution: the state at this slot is proven.
	stable struct {
		slot   uint64
		digest protocols.Digest
	}
	// behind, from the master to execution: the state at slot is vouched for, and ordering
	// does not lead there. If wrong is not 0, the own state has been so from that slot on.
	behind struct {
		slot    uint64
		digest  protocols.Digest
		holders []int
		wrong   uint64
	}
	// stuck, from execution to the master: a body of this slot is not to be had.
	stuck struct{ slot uint64 }
	// reached, from execution to the master: the digest of the state at a slot. moved says
	// that it came from others.
	reached struct {
		slot   uint64
		digest protocols.Digest
		moved  bool
	}
	// executed, from execution to propagation and monitoring: everything up to this slot is.
	executed struct {
		slot   uint64
		idents []Ident
	}
	// throttle, from monitoring to propagation: the execution is behind, or no more.
	throttle struct{ on bool }
	// saved, from execution to propagation and the master: the state at this slot is durable.
	saved struct{ slot uint64 }
	// known, from execution to all others: what the clients' table says was executed, after a
	// start or a state that came from others.
	known struct {
		done marks
		slot uint64 // that the state is of
	}
	// released, from propagation to all others: nobody needs these any more.
	released struct{ idents []Ident }
	// leave, from monitoring to every instance: view was voted for.
	leave struct{ view uint64 }
	// entered, from an instance to monitoring: it is in this view, or on its way there.
	entered struct {
		instance int
		view     uint64
		active   bool
	}
	// lostPrimary, from an instance to monitoring: the primary of its view has lost its disk, and does
	// not know that it leads.
	lostPrimary struct {
		instance int
		view     uint64
	}
	// jump, from a backup to itself: its place is vouched for.
	jump struct {
		slot   uint64
		digest protocols.Digest
	}
)

func dispatch(idents []Ident) *dispatched {
	m := &dispatched{idents, make([]protocols.Request, len(idents))}
	for i := range idents {
		m.requests[i] = idents[i].request()
	}
	return m
}

// Tag implements protocols.Message.
func (*accepted) Tag() protocols.Tag    { return 0 }
func (*probed) Tag() protocols.Tag      { return 0 }
func (*receiving) Tag() protocols.Tag   { return 0 }
func (*begin) Tag() protocols.Tag       { return 0 }
func (*noted) Tag() protocols.Tag       { return 0 }
func (*able) Tag() protocols.Tag        { return 0 }
func (*repeat) Tag() protocols.Tag      { return 0 }
func (*ready) Tag() protocols.Tag       { return 0 }
func (*dispatched) Tag() protocols.Tag  { return 0 }
func (*wanted) Tag() protocols.Tag      { return 0 }
func (*ordered) Tag() protocols.Tag     { return 0 }
func (*delivered) Tag() protocols.Tag   { return 0 }
func (*stable) Tag() protocols.Tag      { return 0 }
func (*behind) Tag() protocols.Tag      { return 0 }
func (*stuck) Tag() protocols.Tag       { return 0 }
func (*reached) Tag() protocols.Tag     { return 0 }
func (*executed) Tag() protocols.Tag    { return 0 }
func (*throttle) Tag() protocols.Tag    { return 0 }
func (*saved) Tag() protocols.Tag       { return 0 }
func (*known) Tag() protocols.Tag       { return 0 }
func (*released) Tag() protocols.Tag    { return 0 }
func (*leave) Tag() protocols.Tag       { return 0 }
func (*entered) Tag() protocols.Tag     { return 0 }
func (*lostPrimary) Tag() protocols.Tag { return 0 }
func (*jump) Tag() protocols.Tag        { return 0 }

// window is how many requests a client may have open, and how many replies are kept for it.
const window = 256
