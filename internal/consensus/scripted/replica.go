// SPDX-License-Identifier: Apache-2.0

package scripted

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// Replica runs all lanes (event loops) of a node and carries the messages between them.
type Replica struct {
	Hosts []*Host // by lane
	lanes []protocols.Node
}

// Start starts each lane of a node with the corresponding element of boots.
func Start(lanes []protocols.Node, boots []protocols.Boot, now protocols.Time, keys auth.Keys, table *protocols.MessageTable, n int) *Replica {
	r := &Replica{lanes: lanes}
	for i, lane := range lanes {
		h := NewHost(keys, table, n)
		h.Lane, h.Now = i, now
		r.Hosts = append(r.Hosts, h)
		lane.Start(h.Env(""), boots[i])
	}
	r.drainLocalMessages()
	return r
}

// Deliver passes a message to the lane that its MessageType selects, and then delivers all resulting local messages.
func (r *Replica) Deliver(from protocols.NodeID, path string, m protocols.WireMessage) {
	e, v := r.Hosts[0].Admit(from, path, m)
	lane := 0
	if e.Type.Lane != nil {
		lane = e.Type.Lane(e, m)
	}
	if lane >= 0 && lane < len(r.lanes) {
		r.lanes[lane].Receive(e, m, v)
	}
	r.drainLocalMessages()
}

// FireTimer moves the clock to the earliest timer, if there is one, and fires the timers that are due.
func (r *Replica) FireTimer() {
	var due []protocols.Time
	for _, h := range r.Hosts {
		if len(h.Timers) > 0 {
			due = append(due, h.Timers[0].At)
		}
	}
	for i := 0; i < len(r.lanes) && len(due) > 0; i++ {
		r.Hosts[i].Advance(r.lanes[i], slices.Min(due).Sub(r.Hosts[i].Now))
	}
	r.drainLocalMessages()
}

// drainLocalMessages delivers the messages that the lanes post to each other and that the node sends to itself, until
// none is left.
func (r *Replica) drainLocalMessages() {
	for again := true; again; {
		again = false
		for _, h := range r.Hosts {
			self := h.keys.Self()
			if len(h.Posts) > 0 {
				p := h.Posts[0]
				h.Posts, again = h.Posts[1:], true
				r.lanes[p.Lane].Receive(&protocols.Envelope{From: self, To: self, Path: p.Path, Local: true, FromLane: h.Lane}, p.Message, protocols.Verdicts{})
			}
			if i := slices.IndexFunc(h.Sends, func(s Send) bool { return s.To[0] == self }); i >= 0 {
				s := h.Sends[i]
				h.Sends = slices.Delete(h.Sends, i, i+1)
				r.Deliver(self, s.Path, s.Message)
			}
		}
	}
}
