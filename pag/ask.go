// SPDX-License-Identifier: Apache-2.0

package pag

import "github.com/edgebft/edgebft/protocols"

// sendAsk sends ASK to a node and increments *asked. It returns false once the retries are exhausted. Retries also go
// to the node's other monitors, which may have the missing message.
func (n *Node) sendAsk(to protocols.NodeID, what uint8, e Exchange, asked *int) bool {
	if *asked > n.maxAskRetries(e.Round) {
		return false
	}
	*asked++
	m := &Ask{What: what, Exchange: e}
	n.send(to, m)
	if others := n.plan(e.Round).Monitors(to); *asked > 1 && what != AskService && others.Index(n.self) >= 0 {
		n.multicast(others, m)
	}
	return true
}

// maxAskRetries returns how many times a monitor retransmits an ASK about round R.
//
// The limit is higher early in round R+2, before firstStepForStatements. The asked node may have been partitioned for
// most of round R+1, so it gets another chance at every step.
//
// From firstStepForStatements on, the limit is maxResends again. This leaves monitors time to sign statements about an
// omission that they discover late. Otherwise a node could escape conviction by delaying its report.
func (n *Node) maxAskRetries(number uint64) int {
	if n.round >= number+2 && n.step < firstStepForStatements {
		return maxResends + firstStepForStatements
	}
	return maxResends
}

// onAsk handles ASK by sending the requested message to the monitor.
func (n *Node) onAsk(from protocols.NodeID, m *Ask) {
	e := &m.Exchange
	switch m.What {
	case AskReport:
		x := n.findRound(e.Round)
		if x == nil || x.plan.Monitors(e.From).Index(from) < 0 {
			return
		}
		if _, w := n.findWatchedNode(e.From, e.Round); w != nil && w.report != nil {
			n.send(from, w.report)
		} else if e.From == n.self && x.report != nil {
			n.send(from, x.report)
		}
	case AskReceipt:
		if x, j := n.findInbound(e); j >= 0 && x.inbound[j].receipt != nil && x.plan.Monitors(n.self).Index(from) >= 0 {
			n.send(from, x.inbound[j].receipt)
		} else if x, w, j := n.findWatchedReceiver(e); w != nil && x.plan.Monitors(e.To).Index(from) >= 0 {
			if r := &w.inbound[j]; r.receipt != nil {
				n.send(from, r.receipt)
			} else if r.lift != nil {
				n.send(from, r.lift)
			}
		}
	case AskAck, AskService:
		if x, w, i := n.findWatchedSender(e); w != nil && w.outbound[i].ack != nil &&
			x.plan.Monitors(e.From).Index(from) >= 0 {
			n.send(from, w.outbound[i].ack)
			return
		}
		x, o := n.findOutbound(e)
		switch {
		case o == nil || x.plan.Monitors(n.self).Index(from) < 0 && x.plan.Monitors(o.to).Index(from) < 0:
		case o.ack != nil:
			n.send(from, o.ack)
		case o.verdict != nil:
			n.send(from, o.verdict)
		case m.What == AskService && o.accusation != nil:
			n.send(from, o.accusation)
		}
	case AskLift:
		if x, w, j := n.findWatchedReceiver(e); w != nil && w.inbound[j].liftSent &&
			x.plan.Monitors(e.To).Index(from) >= 0 {
			n.send(from, w.inbound[j].lift)
		}
	}
}
