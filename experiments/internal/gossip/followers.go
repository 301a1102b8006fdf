// SPDX-License-Identifier: Apache-2.0

package gossip

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

// onAdvanced records that member m has reached a height. All earlier blocks count as delivered too, because blocks may
// be merged, or replaced by a state transfer.
func (g *Meter) onAdvanced(m int, now protocols.Time, height uint64) {
	if !g.isMeasured[m] {
		return
	}
	heights := g.blocks.heights
	i, _ := slices.BinarySearch(heights, g.reachedHeights[m]+1)
	for ; i < len(heights) && heights[i] <= height; i++ {
		g.recordBlockDelivery(m, now, heights[i])
		g.reachedHeights[m] = heights[i]
	}
}

// followerCounters are the Counters that only relays and leaves have.
type followerCounters struct {
	validatorBytes               int64 // bytes sent by all processes on the replicas' hosts
	validatorHostCount           int64 // number of hosts that run a replica
	relayCPUNanos                int64
	gossipedBlocks, pulledBlocks uint64 // blocks that relays received by gossip, and by pulling
	peerSwitches, stateTransfers uint64
	relaysByStatus               map[string]int64
	roundLength                  time.Duration
}

func wireBytes(n *netsim.NodeStats) (sum int64) {
	for class := range n.Sent {
		sum += int64(n.Sent[class].Wire)
	}
	return sum
}

// addFollowerCounters adds the counters of simulated relays and leaves.
func (g *Meter) addFollowerCounters(c *Counters, st *netsim.Stats) {
	t := &c.followers
	t.roundLength = g.roundLength()
	hosts := make(map[netsim.HostID]bool)
	for i := range st.Nodes { // a replica is the first process on its host
		n := &st.Nodes[i]
		if n.ID.IsReplica() {
			hosts[n.Host] = true
		}
		if hosts[n.Host] {
			t.validatorBytes += wireBytes(n)
		}
		if m := memberIndexOf(n.ID); m >= 0 && m < g.spec.Nodes && g.isMeasured[m] {
			t.relayCPUNanos += n.CPU
		}
	}
	t.validatorHostCount, t.relaysByStatus, c.blockPieces = int64(len(hosts)), make(map[string]int64), g.Followers.Pieces()
	for m, counts := range g.isMeasured {
		if !counts {
			continue
		}
		status := g.Followers.Follower(m).Status()
		t.stateTransfers += status.Transfers
		relay := g.Followers.Relay(m)
		if relay == nil {
			t.peerSwitches += status.Switches
			continue
		}
		traffic := relay.Traffic()
		c.encodedTraffic.Add(&traffic)
		t.gossipedBlocks, t.pulledBlocks = t.gossipedBlocks+status.Offered, t.pulledBlocks+status.Pulled
		if g.spec.Way != scenario.WayUnicast {
			t.relaysByStatus[relay.Standing()]++
		}
	}
}

// reportFollowers returns the measurements of simulated relays and leaves.
func (g *Meter) reportFollowers(from, to *Counters, window time.Duration, charged bool) *result.Followers {
	kbps := func(bytes, nodes int64) result.Fixed {
		return result.FixedRatio(bytes*8000, nodes*window.Microseconds())
	}
	sent := func(first, end int) (bytes, nodes int64) {
		for m := first; m < end; m++ {
			if g.isMeasured[m] {
				bytes, nodes = bytes+to.wireBytes[m]-from.wireBytes[m], nodes+1
			}
		}
		return bytes, nodes
	}
	a, b := &from.followers, &to.followers
	relayBytes, relays := sent(0, g.spec.Nodes)
	offered := int64(b.gossipedBlocks - a.gossipedBlocks)
	out := &result.Followers{
		Relays: g.spec.Nodes, Leaves: g.spec.Leaves, Standings: b.relaysByStatus, RoundMS: b.roundLength.Milliseconds(),
		GossipShare:   result.FixedRatio(offered, offered+int64(b.pulledBlocks-a.pulledBlocks)),
		ValidatorKbps: kbps(b.validatorBytes-a.validatorBytes, b.validatorHostCount),
		RelayKbps:     kbps(relayBytes, relays),
		LeafKbps:      kbps(sent(g.spec.Nodes, len(g.isMeasured))),
		RelayCores:    result.None,
		Switches:      int64(b.peerSwitches),
		Transfers:     int64(b.stateTransfers),
	}
	if charged {
		out.RelayCores = result.FixedRatio(b.relayCPUNanos-a.relayCPUNanos, relays*int64(window))
	}
	return out
}
