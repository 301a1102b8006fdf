// SPDX-License-Identifier: Apache-2.0

package pag

import "slices"

// connectivity holds one round's evidence on whether this node is partitioned. Its flags are only ever set.
type connectivity struct {
	probed bool // probeConnectivity has sent its requests
	// reachable is set if a peer answered a probe. It is also set if this node paused and so gave its peers no time to
	// answer.
	reachable          bool
	silentForFullRound bool // at some step, no message had arrived for the length of a round
}

// isIsolated reports whether no peer answered this node in the closing round, because the node is partitioned or missed
// an epoch. A source has few targets and no monitors, so it waits for two such rounds. In its first round, a member
// cannot probe other nodes and assumes isolation. This is the safer error: it costs a few rounds of absence, whereas a
// partitioned member that continues is banned for refusal.
//
// A member that received nothing for the length of a round also counts as isolated, even if it reconnects before the
// round closes. It has missed most of its monitors' requests about earlier rounds.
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
