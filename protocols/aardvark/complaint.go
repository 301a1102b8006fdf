// SPDX-License-Identifier: Apache-2.0

package aardvark

import "github.com/edgebft/edgebft/protocols"

// Values of the Note field in an EventSuspect. Each names the reason why a monitor suspects the primary.
const (
	NotePause  = "no heartbeat"
	NoteSlow   = "below the required throughput"
	NoteUnfair = "a request is passed over"
)

// complain asks the other replicas to leave the current view. Every call resends COMPLAINT, since the message may be
// lost.
func (o *Orderer) complain(note string) {
	if !o.hasComplained() {
		o.env.Emit(protocols.Event{Kind: protocols.EventSuspect, View: o.view, Peer: o.Primary(), Note: note})
	}
	o.sendComplaint()
}

func (o *Orderer) hasComplained() bool { return o.wantedViews[o.self] > o.view }

func (o *Orderer) sendComplaint() {
	o.env.Multicast(o.replicas, &Complaint{Next: o.view + 1})
	o.onComplaint(o.self, o.view+1)
}

// onComplaint handles COMPLAINT. A VIEW-CHANGE also counts as a complaint.
func (o *Orderer) onComplaint(from protocols.NodeID, next uint64) {
	o.wantedViews[from], o.hasNewComplaints = max(o.wantedViews[from], next), true
}

// countComplaints acts on the number of complaints about the current view. At f+1 complaints this replica complains
// too, because at least one of them is from a correct replica. At 2f+1 complaints this replica leaves the view. All
// correct replicas then receive f+1 complaints and follow, so no replica leaves alone.
func (o *Orderer) countComplaints() {
	o.hasNewComplaints = false
	count := 0
	for _, next := range o.wantedViews {
		if next > o.view {
			count++
		}
	}
	if count >= o.weakQuorum && !o.hasComplained() {
		o.sendComplaint()
		count++
	}
	if count >= o.quorum {
		o.Leave(o.view + 1)
	}
}
