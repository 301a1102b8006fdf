// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// peerState holds the positions that the replicas have reported. Its slices are indexed by replica. Any single entry
// may be false; only a value that f+1 replicas report is known to come from a correct replica.
type peerState struct {
	latestStatus      []Status
	highestViewChange []uint64 // highest view announced in a VIEW-CHANGE
	isolated          []isolatedPeer
	diskLoss          []peerDiskLoss
	deliveredSlot     uint64 // highest slot that f+1 replicas report as delivered
}

func newPeerState(n int) peerState {
	return peerState{
		latestStatus:      make([]Status, n),
		highestViewChange: make([]uint64, n),
		isolated:          make([]isolatedPeer, n),
		diskLoss:          make([]peerDiskLoss, n),
	}
}

// announcedView returns the highest view that a replica has announced in a VIEW-CHANGE or in its latest STATUS.
func (p *peerState) announcedView(r protocols.NodeID) uint64 {
	return max(p.latestStatus[r].View, p.highestViewChange[r])
}

// highestReportedBy returns the highest value of a STATUS field that at least count replicas have reached. With a count
// of f+1, one of them is correct.
func (p *peerState) highestReportedBy(count int, field func(c *Status) uint64) uint64 {
	values := make([]uint64, len(p.latestStatus))
	for i := range p.latestStatus {
		values[i] = field(&p.latestStatus[i])
	}
	slices.Sort(values)
	return values[len(values)-count]
}

// updateSlotDeliveredByPeers recomputes the highest slot that f+1 replicas report as delivered. One of them is correct,
// so this replica can catch up to that slot.
func (o *Orderer) updateSlotDeliveredByPeers() {
	o.peers.deliveredSlot = o.peers.highestReportedBy(o.weakQuorum, func(c *Status) uint64 { return c.Delivered })
	o.armResendTimer()
}
