// SPDX-License-Identifier: Apache-2.0

package pag

import "github.com/edgebft/edgebft/protocols"

// accuse sends ACCUSE to the monitors of a successor that did not answer. The monitors then relay the rest of the
// exchange.
func (n *Node) accuse(x *roundState, o *outboundExchange) {
	m := &Accuse{Exchange: x.exchange(n.self, o.to)}
	if o.serve == nil {
		o.ephemeralKey, m.Public = newKeyPair(n.env.Rand())
	} else {
		m.Response = o.response.digest(n.auth)
		m.Box = encryptMessage(n.serveEncryptionKey(o.response), o.serve)
	}
	m.Signature = n.auth.Sign(TagAccuse, m.digest(n.auth))
	o.accusation = m
	n.multicast(x.plan.Monitors(o.to), m)
}

// onAccuse handles ACCUSE. A monitor relays it to the accused node, and the accused node answers that monitor.
func (n *Node) onAccuse(from protocols.NodeID, m *Accuse) {
	e := &m.Exchange
	if x, j := n.findInbound(e); j >= 0 && x.plan.Monitors(n.self).Index(from) >= 0 {
		n.answerAccusation(from, x, j, m)
		return
	}
	x, w, j := n.findWatchedReceiver(e)
	if w == nil {
		return
	}
	r := &w.inbound[j]
	if r.mediation == nil {
		r.mediation = new(mediation)
	}
	if c := r.mediation; c.accusation == nil || len(c.accusation.Box) == 0 && len(m.Box) > 0 {
		c.accusation = m
		c.accusationsRelayed = 0
		n.mediate(x, w, j)
	}
}

// answerAccusation replies to an ACCUSE from predecessor j that a monitor has relayed to this node.
func (n *Node) answerAccusation(monitor protocols.NodeID, x *roundState, j int, m *Accuse) {
	in := &x.inbound[j]
	switch {
	case in.receipt != nil:
		n.send(monitor, in.receipt)
	case in.verdict != nil:
		n.send(monitor, in.verdict)
	case !n.allowsLateExchange(x):
	case len(m.Box) == 0:
		if in.answer == nil || in.answer.Accuse != m.digest(n.auth) {
			a := &Answer{Exchange: m.Exchange, Accuse: m.digest(n.auth)}
			var private []byte
			private, a.Public = newKeyPair(n.env.Rand())
			a.Box = encryptMessage(sharedKey(private, m.Public, a.Accuse), n.keyResponseFor(x, j))
			a.Signature = n.auth.Sign(TagAnswer, a.digest(n.auth))
			in.answer = a
		}
		n.send(monitor, in.answer)
	default:
		k := n.keyResponseFor(x, j)
		s := new(Serve)
		if m.Response != k.digest(n.auth) {
			return // the accusation refers to a KeyResponse that this node never signed
		}
		if !n.decryptServe(k, m, s) {
			in.verdict = &Verdict{
				Kind: BadBox, Accused: m.Exchange.From, Round: x.number, Responses: []KeyResponse{*k},
				Accuses: []Accuse{*m},
			}
			n.publishVerdict(in.verdict)
			n.send(monitor, in.verdict)
			return
		}
		if n.acceptServe(x, j, s) {
			n.send(monitor, in.receipt)
		} else if in.verdict != nil {
			n.send(monitor, in.verdict)
		}
	}
}

// onAnswer handles ANSWER. A monitor relays it to the accuser, which decrypts the KeyResponse in it and sends its Serve
// in a second ACCUSE.
func (n *Node) onAnswer(from protocols.NodeID, m *Answer) {
	if x, o := n.findOutbound(&m.Exchange); o != nil {
		if !n.allowsLateExchange(x) || o.accusation == nil || o.serve != nil || o.ack != nil || o.verdict != nil ||
			m.Accuse != o.accusation.digest(n.auth) {
			return
		}
		k := new(KeyResponse)
		if !n.decryptAnswer(o.ephemeralKey, m, k) {
			o.verdict = &Verdict{
				Kind: BadAnswer, Accused: o.to, Round: x.number, Accuses: []Accuse{*o.accusation}, Answers: []Answer{*m},
				Private: o.ephemeralKey,
			}
			n.publishVerdict(o.verdict)
			return
		}
		if n.acceptKeyResponse(x, o, k) {
			n.accuse(x, o)
		}
		return
	}
	x, w, j := n.findWatchedReceiver(&m.Exchange)
	if w == nil || w.inbound[j].mediation == nil || w.inbound[j].mediation.answer != nil {
		return
	}
	if c := w.inbound[j].mediation; c.accusation != nil && c.accusation.digest(n.auth) == m.Accuse {
		c.answer = m
		n.mediate(x, w, j)
	}
}

// decryptAnswer decrypts an Answer into k, and reports whether k is a correctly signed KeyResponse for the same
// exchange.
func (r *verifier) decryptAnswer(private []byte, m *Answer, k *KeyResponse) bool {
	return decryptMessage(sharedKey(private, m.Public, m.Accuse), m.Box, k) && k.Exchange == m.Exchange &&
		r.checkSignatures(k) == nil
}

// mediation is the state of an exchange that this node relays as a monitor of the receiver.
type mediation struct {
	accusation *Accuse // the sender's latest accusation
	answer     *Answer // the receiver's encrypted KeyResponse, once it has arrived
	// Numbers of messages sent so far: ASK to the sender, ACCUSE to the receiver, and ANSWER to the sender.
	asksSent, accusationsRelayed, answersRelayed int
	closed                                       bool
	// unansweredAskKind identifies the party that ignored all retransmissions: AskService for the sender, AskReception
	// for the receiver. That party may only be paused, so its answer is accepted until monitors sign their statements.
	unansweredAskKind uint8
}

// mediate sends the next message of the relayed exchange between a watched node and its predecessor j.
func (n *Node) mediate(x *roundState, w *watchedNode, j int) {
	r := &w.inbound[j]
	if r.mediation == nil {
		r.mediation = new(mediation)
	}
	c := r.mediation
	e := x.exchange(x.graph.Predecessors(w.node)[j], w.node)
	switch {
	case c.closed || n.isExemptFromChecks(w.node, x.number) || n.isExemptFromChecks(e.From, x.number):
	case r.receipt != nil:
		c.closed = true
		if c.accusation != nil {
			if !r.receipt.Ack.Late {
				n.convictions.unfoundedAccusations[e.From]++
			}
			n.send(e.From, &r.receipt.Ack)
			if m := x.plan.Monitors(e.From); len(m) > 0 {
				n.multicast(m, &r.receipt.Ack)
			}
			n.recordAck(&r.receipt.Ack)
		}
	case n.round > x.number+1:
	case c.accusation == nil:
		if !n.sendAsk(e.From, AskService, e, &c.asksSent) {
			c.unansweredAskKind = AskService
		}
	case len(c.accusation.Box) == 0 && c.answer != nil:
		if c.answersRelayed > maxResends {
			c.unansweredAskKind = AskService
			return
		}
		c.answersRelayed++
		n.send(e.From, c.answer)
	default:
		if c.accusationsRelayed > maxResends {
			c.unansweredAskKind = AskReception
			return
		}
		c.accusationsRelayed++
		n.send(w.node, c.accusation)
	}
}

// reportFailedMediation issues a statement against the node that stopped answering in a relayed exchange.
func (n *Node) reportFailedMediation(x *roundState, w *watchedNode, j int) {
	c := w.inbound[j].mediation
	if c == nil || c.closed {
		return
	}
	e := x.exchange(x.graph.Predecessors(w.node)[j], w.node)
	switch c.unansweredAskKind {
	case AskService:
		n.issueStatement(x, w, AskService, e, e.From)
	case AskReception:
		n.issueStatement(x, w, AskReception, e, w.node)
	}
}
