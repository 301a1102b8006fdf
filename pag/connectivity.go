// SPDX-License-Identifier: Apache-2.0

package pag

import "slices"

// connectivity holds one round's evidence on whether this node is partitioned. A flag that is set stays set.
type connectivity struct {
	probed bool // probeConnectivity has sent its requests
	// reachable is set if a peer answered a probe. It is also set after this node has paused: its peers then had no
	// time to answer, so their silence is no sign of a partition.
	reachable          bool
	silentForFullRound bool // at some step, no message had arrived for the length of a round
}

// isIsolated reports whether this node appears to be partitioned or to have missed an epoch. It is called when a round
// closes, and returns false if any predecessor or successor answered in that round. Otherwise:
//
// A member is isolated if its probes also went unanswered. In its first round it cannot send probes, so it assumes
// isolation. A wrong assumption costs only a few rounds of absence, whereas a partitioned member that continues is
// banned for refusal.
//
// A member is also isolated if it received nothing for the length of a round, even if it has reconnected since. It has
// then missed most of its monitors' requests about earlier rounds.
//
// A source has few targets and no monitors, so it is isolated only after two rounds without an answer.
func (n *Node) isIsolated() bool {
	x, before := n.findRound(n.round), n.findRound(n.round-1)
	if x == nil || !x.noPartnerAnswered() {
		return false
	}
	if x.plan.Has(n.self) {
		return !x.connectivity.reachable || x.connectivity.silentForFullRound
	}
	return !x.connectivity.reachable && before != nil && before.noPartnerAnswered()
}

// probeConnectivity asks the watched nodes for their last reports if no exchange partner has answered. A reply shows
// that the partners are down, and that this node is not partitioned.
func (n *Node) probeConnectivity(x *roundState) {
	before := n.findRound(n.round - 1)
	if before == nil || !x.noPartnerAnswered() {
		return
	}
	x.connectivity.probed = true
	for i := range before.watchedNodes {
		id := before.watchedNodes[i].node
		n.send(id, &Ask{What: AskReport, Exchange: before.exchange(id, id)})
	}
}

// noPartnerAnswered reports whether the round has seen neither a KEY-RESPONSE from a successor nor a SERVE from a
// predecessor.
func (x *roundState) noPartnerAnswered() bool {
	responded := func(o outboundExchange) bool { return o.response != nil || o.ack != nil || o.verdict != nil }
	served := func(i inboundExchange) bool { return i.receipt != nil || i.verdict != nil }
	return !slices.ContainsFunc(x.outbound, responded) && !slices.ContainsFunc(x.inbound, served)
}
