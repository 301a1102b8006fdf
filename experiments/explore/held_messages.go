// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// holdMessageTypes holds back some message types for a large part of the time before GST. In most schedules one replica
// still receives them, so that it alone gets ahead. That replica then crashes, usually losing its disk if the fault
// bound allows. After the crash, the messages to that replica are held back too.
func (sp *Space) holdMessageTypes(f *faultDraw) {
	s, types := f.s, f.s.MessageTypes(sp.entry)
	if len(types) == 0 {
		return
	}
	hold := f.drawMessageClog(types)
	if s.Membership != nil && f.oneIn(2) { // instead, hold back all messages that announce the next epoch
		hold.At, hold.For, hold.Messages = 0, hold.At+hold.For, []string{"HANDOVER", "LINKS"}
	}
	if !f.oneIn(4) && !f.volatile {
		spared := f.IntN(s.N)
		at := hold.At + strict.Duration(time.Duration(f.between(int64(hold.For/8), int64(hold.For*3/4))).Truncate(time.Microsecond))
		crash := scenario.Fault{Kind: "crash", At: at, For: strict.Duration(f.duration(0, hold.For.Std()/16)), Nodes: replicaNodes([]int{spared})}
		if !f.oneIn(4) && f.reserveDiskLoss(spared) {
			crash.Disk = "wipe"
		}
		rest := hold
		rest.At, rest.For, rest.To = at, hold.At+hold.For-at, crash.Nodes
		for r := range s.Machines() {
			if r != spared {
				hold.To = append(hold.To, replicaNode(r))
			}
		}
		s.Faults = append(s.Faults, crash, rest)
	}
	s.Faults = append(s.Faults, hold)
	f.sortFaults()
}

// drawMessageClog returns a fault of the kind "clog" that delays messages until GST. It affects one message type, or
// two types of the same protocol layer.
func (f *faultDraw) drawMessageClog(types []*protocols.MessageType) scenario.Fault {
	layer := types[f.IntN(len(types))].Tag >> 8
	if f.s.Membership != nil && f.oneIn(2) {
		layer = epoch.TagHandover >> 8
	}
	types = slices.DeleteFunc(types, func(mt *protocols.MessageType) bool { return mt.Tag>>8 != layer })
	at := f.duration(0, f.horizon/2)
	fault := scenario.Fault{Kind: "clog", At: strict.Duration(at), For: strict.Duration(f.horizon - at)}
	for _, i := range f.subset(len(types), 2) {
		fault.Messages = append(fault.Messages, types[i].Name)
	}
	f.s.Transport = "datagram"
	return fault
}
