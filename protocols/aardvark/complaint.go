// SPDX-License-Identifier: Apache-2.0

package aardvark

import "github.com/edgebft/edgebft/protocols"

// Notes of the EventSuspect with which a replica says what its monitors found.
const (
	NotePause  = "no heartbeat"
	NoteSlow   = "below the required throughput"
	NoteUnfair = "a request is passed over"
)

// complain asks the others to leave the present view. Each finding does so again, since the message may be lost.
func (o *Orderer) complain(note string) {
	if !o.complained() {
		o.env.Emit(protocols.Event{Kind: protocols.EventSuspect, View: o.view, Peer: o.Primary(), Note: note})
	}
	o.sendComplaint()
}

func (o *Orderer) complained() bool { return o.wants[o.self] > o.view }

func (o *Orderer) sendComplaint() {
	o.env.Multicast(o.replicas, &Complaint{Next: o.view + 1})
	o.onComplaint(o.self, o.view+1)
}

// onComplaint handles COMPLAINT, and VIEW-CHANGE as one.
func (o *Orderer) onComplaint(from protocols.NodeID, next uint64) {
	o.wants[from], o.news = max(o.wants[from], next), true
}

// tally joins f+1 complaints, one of which is a correct replica's, and leaves the view with 2f+1: then all correct
// replicas get f+1, and nobody leaves alone.
func (o *Orderer) tally() {
	o.news = false
	count := 0
	for _, next := range o.wants {
		if next > o.view {
			count++
		}
	}
	if count >= o.weak && !o.complained() {
		o.sendComplaint()
		count++
	}
	if count >= o.quorum {
		o.Leave(o.view + 1)
	}
}
