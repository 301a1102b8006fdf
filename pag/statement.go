// SPDX-License-Identifier: Apache-2.0

package pag

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// firstStepForStatements is the step of round R+2 at which monitors begin to sign statements about unanswered requests
// of round R. Until then, a node that was briefly paused can still answer.
const firstStepForStatements = 4

// issueStatement signs a STATEMENT that the accused did not answer this monitor, and queues it for the accused's
// monitors. It does nothing before firstStepForStatements.
func (n *Node) issueStatement(x *roundState, w *watchedNode, what uint8, e Exchange, accused protocols.NodeID) {
	if n.round < x.number+2 || n.step < firstStepForStatements {
		return // the caller retries at the next step
	}
	m := &Statement{What: what, Exchange: e, Accused: accused, By: n.self}
	if n.isExemptFromChecks(accused, x.number) || len(n.ownStatements) == maxOwnStatements ||
		slices.ContainsFunc(n.ownStatements, func(o ownStatement) bool { return o.sameSubject(m) }) {
		return
	}
	m.Signature = n.auth.Sign(TagStatement, m.digest(n.auth))
	n.ownStatements = append(n.ownStatements, ownStatement{Statement: m, recipients: x.plan.Monitors(accused)})
	n.onStatement(m)
}

// ownStatement is a statement signed by this node. It is sent several times because statements are not acknowledged.
type ownStatement struct {
	*Statement
	recipients protocols.Group
	sendCount  int
}

// maxOwnStatements bounds the length of Node.ownStatements.
const maxOwnStatements = 1024

// sendStatements prunes this node's old statements and sends the others, up to maxResends+1 times each.
func (n *Node) sendStatements() {
	n.ownStatements = slices.DeleteFunc(n.ownStatements, func(s ownStatement) bool {
		return s.Exchange.Round+3 < n.round
	})
	for i := range n.ownStatements {
		if s := &n.ownStatements[i]; s.sendCount <= maxResends && len(s.recipients) > 0 {
			s.sendCount++
			n.multicast(s.recipients, s.Statement)
		}
	}
}

// maxStatements bounds the statements about one node and round that a monitor keeps.
const maxStatements = 64

// onStatement handles STATEMENT about a watched node. It accepts statements from that node's monitors, and from the
// monitors of a successor that the node failed to serve.
func (n *Node) onStatement(m *Statement) {
	x, w := n.findWatchedNode(m.Accused, m.Exchange.Round)
	if w == nil || m.What == 0 || m.What >= endOfAskKinds || m.Exchange.Epoch != x.plan.Number {
		return
	}
	if x.plan.Monitors(m.Accused).Index(m.By) >= 0 {
		if len(w.statements) < maxStatements &&
			!slices.ContainsFunc(w.statements, func(o *Statement) bool { return o.By == m.By && o.sameSubject(m) }) {
			w.statements = append(w.statements, m)
			w.done = false
		}
	}
	if _, _, i := n.findWatchedSender(&m.Exchange); i >= 0 && m.What == AskService && m.Accused == m.Exchange.From &&
		x.plan.Monitors(m.Exchange.To).Index(m.By) >= 0 {
		s := &w.outbound[i]
		if !slices.ContainsFunc(s.complaints, func(o *Statement) bool { return o.By == m.By }) {
			s.complaints = append(s.complaints, m)
		}
	}
}

// sameSubject reports whether two statements concern the same request, exchange and accused node.
func (m *Statement) sameSubject(o *Statement) bool {
	return m.What == o.What && m.Exchange == o.Exchange && m.Accused == o.Accused
}

// remindOrConvict first asks a watched node again for the messages that it failed to send as a designated monitor. It
// then convicts the node if a majority of the node's monitors have stated that a request went unanswered.
//
// The offence is Refusal if the node sends a report in round x+2, which proves that it was alive. If that round ends
// without a report, the offence is Unresponsive.
func (n *Node) remindOrConvict(x *roundState, w *watchedNode) {
	for i := range w.neglectedTasks {
		switch d := &w.neglectedTasks[i]; {
		case d.requestsSent <= n.maxAskRetries(x.number) && d.receipt != nil:
			d.requestsSent++
			n.send(w.node, &Idle{Receipt: *d.receipt})
		case d.requestsSent <= n.maxAskRetries(x.number):
			d.requestsSent++
			n.send(w.node, &Withheld{Ack: *d.withheldAck})
		case d.receipt != nil:
			n.issueStatement(x, w, AskLift, *d.exchange(), w.node)
		default:
			n.issueStatement(x, w, AskPass, *d.exchange(), w.node)
		}
	}
	w.done = w.done && len(w.neglectedTasks) == 0 && len(w.statements) == 0
	for _, m := range w.statements {
		var agree []Statement
		for _, o := range w.statements {
			if o.sameSubject(m) && len(agree) < n.majority() {
				agree = append(agree, *o)
			}
		}
		if len(agree) < n.majority() {
			continue
		}
		slices.SortFunc(agree, func(a, b Statement) int { return int(a.By) - int(b.By) })
		if _, last := n.findWatchedNode(w.node, x.number+2); last != nil && last.report != nil {
			n.publishVerdict(&Verdict{
				Kind: Refusal, Accused: w.node, Round: x.number, Statements: agree, Reports: []Report{*last.report},
			})
			return
		}
		if n.round > x.number+2 {
			n.publishVerdict(&Verdict{Kind: Unresponsive, Accused: w.node, Round: x.number, Statements: agree})
			return
		}
	}
}
