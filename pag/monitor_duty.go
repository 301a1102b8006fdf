// SPDX-License-Identifier: Apache-2.0

package pag

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// neglectedMonitorTask is a task that a watched node has reportedly neglected as a designated monitor. Exactly one of
// receipt and withheld is set.
type neglectedMonitorTask struct {
	receipt      *Receipt // the node must send the Lift for this receipt
	withheldAck  *Ack     // the node must forward this acknowledgement
	requestsSent int
}

// exchange returns the exchange for which the designated monitor neglected this task.
func (i *neglectedMonitorTask) exchange() *Exchange {
	if i.receipt != nil {
		return &i.receipt.Ack.Exchange
	}
	return &i.withheldAck.Exchange
}

// maxNeglectedTasks bounds the length of watchedNode.neglectedTasks.
const maxNeglectedTasks = 32

// reportIdleMonitor sends IDLE to the monitors of a designated monitor that has not sent its Lift.
func (n *Node) reportIdleMonitor(x *roundState, designated protocols.NodeID, r *Receipt) {
	if r == nil || n.isExemptFromChecks(designated, x.number) {
		return
	}
	m := &Idle{Receipt: *r}
	n.multicast(x.plan.Monitors(designated), m)
	n.onIdle(n.self, m)
}

// onIdle handles IDLE, a complaint that a designated monitor did not send its Lift. The accused monitor replies with
// the Lift. The nodes that watch it record the complaint, and later ask it for the Lift.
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
		w.addNeglectedTask(neglectedMonitorTask{receipt: &m.Receipt})
	}
}

// addNeglectedTask records a task that the watched node neglected as a designated monitor, unless it is already
// recorded.
func (w *watchedNode) addNeglectedTask(d neglectedMonitorTask) {
	if len(w.neglectedTasks) < maxNeglectedTasks &&
		!slices.ContainsFunc(w.neglectedTasks, func(o neglectedMonitorTask) bool {
			return *o.exchange() == *d.exchange() && (o.receipt == nil) == (d.receipt == nil)
		}) {
		w.neglectedTasks = append(w.neglectedTasks, d)
		w.done = false
	}
}

// reportWithheldAck complains that an exchange's designated monitor did not forward an Ack. It sends WITHHELD to the
// nodes that watch that monitor. The network may simply have lost the Ack, so the monitor is not convicted if it sends
// the Ack when they ask.
func (n *Node) reportWithheldAck(x *roundState, a *Ack) {
	e := &a.Exchange
	designated := x.graph.Designated(e.To, slices.Index(x.graph.Predecessors(e.To), e.From))
	if designated != n.self && !n.isExemptFromChecks(designated, x.number) {
		m := &Withheld{Ack: *a}
		n.multicast(x.plan.Monitors(designated), m)
		n.onWithheld(n.self, m)
	}
}

// onWithheld handles WITHHELD, a complaint that a designated monitor did not forward an Ack. The nodes that watch the
// accused monitor record the complaint and later relay it. The accused monitor sends the message back to them, and they
// then drop the complaint.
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
		w.neglectedTasks = slices.DeleteFunc(w.neglectedTasks, func(i neglectedMonitorTask) bool {
			return i.receipt == nil && i.withheldAck.Exchange == *e
		})
	default:
		w.addNeglectedTask(neglectedMonitorTask{withheldAck: &m.Ack})
	}
}

// markLiftTaskDone drops the complaint against a designated monitor when its missing Lift arrives.
func (n *Node) markLiftTaskDone(m *Lift) {
	if _, w := n.findWatchedNode(m.By, m.Exchange.Round); w != nil {
		w.neglectedTasks = slices.DeleteFunc(w.neglectedTasks, func(i neglectedMonitorTask) bool {
			return i.receipt != nil && i.receipt.Ack.Exchange == m.Exchange
		})
	}
}
