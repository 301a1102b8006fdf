// SPDX-License-Identifier: Apache-2.0

package pag

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// monitorDuty is a task that a watched node has reportedly neglected as a designated monitor. Exactly one of receipt
// and withheld is set.
type monitorDuty struct {
	receipt      *Receipt // the node must send the Lift for this receipt
	withheld     *Ack     // the node must forward this acknowledgement
	requestsSent int
}

// exchange returns the exchange that the duty belongs to.
func (i *monitorDuty) exchange() *Exchange {
	if i.receipt != nil {
		return &i.receipt.Ack.Exchange
	}
	return &i.withheld.Exchange
}

// maxPendingDuties bounds the neglected duties that a monitor tracks per watched node and round.
const maxPendingDuties = 32

// reportIdleMonitor sends IDLE to the monitors of a designated monitor that has not sent its Lift.
func (n *Node) reportIdleMonitor(x *roundState, designated protocols.NodeID, r *Receipt) {
	if r == nil || n.isExempt(designated, x.number) {
		return
	}
	m := &Idle{Receipt: *r}
	n.multicast(x.plan.Monitors(designated), m)
	n.onIdle(n.self, m)
}

// onIdle handles IDLE. The designated monitor replies with the missing Lift. Its own monitors record the duty and later
// demand that Lift.
func (n *Node) onIdle(from protocols.NodeID, m *Idle) {
	e := &m.Receipt.Ack.Exchange
	if _, w, j := n.findWatchedReceiver(e); w != nil && n.findRound(e.Round).graph.Designated(e.To, j) == n.self {
		n.onReceipt(&m.Receipt)
		if l := w.inbound[j].lift; l != nil && from != n.self {
			n.send(from, l)
		}
		return
	}
	p := n.plan(e.Round)
	if p == nil || p.Number != e.Epoch {
		return
	}
	at := p.Round(e.Round)
	j := slices.Index(at.Predecessors(e.To), e.From)
	if j < 0 || !n.receiptIsConsistent(&m.Receipt) || n.checkCofactor(&m.Receipt) != nil {
		return
	}
	if _, w := n.findWatchedNode(at.Designated(e.To, j), e.Round); w != nil {
		w.addDuty(monitorDuty{receipt: &m.Receipt})
	}
}

// addDuty records a neglected duty of the watched node, unless it is a duplicate.
func (w *watchedNode) addDuty(d monitorDuty) {
	if len(w.pendingDuties) < maxPendingDuties && !slices.ContainsFunc(w.pendingDuties, func(o monitorDuty) bool {
		return *o.exchange() == *d.exchange() && (o.receipt == nil) == (d.receipt == nil)
	}) {
		w.pendingDuties = append(w.pendingDuties, d)
		w.done = false
	}
}

// reportWithheldAck sends WITHHELD to the monitors of a designated monitor that did not forward an acknowledgement. The
// acknowledgement may simply have been lost, so the designated monitor only has to send it on request.
func (n *Node) reportWithheldAck(x *roundState, a *Ack) {
	e := &a.Exchange
	designated := x.graph.Designated(e.To, slices.Index(x.graph.Predecessors(e.To), e.From))
	if designated != n.self && !n.isExempt(designated, x.number) {
		m := &Withheld{Ack: *a}
		n.multicast(x.plan.Monitors(designated), m)
		n.onWithheld(n.self, m)
	}
}

// onWithheld handles WITHHELD. The designated monitor clears itself by echoing the message to its own monitors. These
// monitors track the duty until the echo arrives.
func (n *Node) onWithheld(from protocols.NodeID, m *Withheld) {
	e := &m.Ack.Exchange
	at, planned := n.plannedExchange(e)
	if !planned {
		return
	}
	j := slices.Index(at.Predecessors(e.To), e.From)
	if j < 0 {
		return
	}
	designated := at.Designated(e.To, j)
	if designated == n.self {
		if n.plan(e.Round).Monitors(n.self).Index(from) >= 0 {
			n.send(from, m)
		}
		return
	}
	_, w := n.findWatchedNode(designated, e.Round)
	switch {
	case w == nil:
	case from == designated:
		w.pendingDuties = slices.DeleteFunc(w.pendingDuties, func(i monitorDuty) bool {
			return i.receipt == nil && i.withheld.Exchange == *e
		})
	default:
		w.addDuty(monitorDuty{withheld: &m.Ack})
	}
}

// clearLiftDuty removes a designated monitor's pending duty when its Lift arrives.
func (n *Node) clearLiftDuty(m *Lift) {
	if _, w := n.findWatchedNode(m.By, m.Exchange.Round); w != nil {
		w.pendingDuties = slices.DeleteFunc(w.pendingDuties, func(i monitorDuty) bool {
			return i.receipt != nil && i.receipt.Ack.Exchange == m.Exchange
		})
	}
}
