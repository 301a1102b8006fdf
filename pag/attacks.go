// SPDX-License-Identifier: Apache-2.0

package pag

import (
	"bytes"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/adversary"
)

// Attacks returns the behaviours of selfish and Byzantine nodes. They cover every Offence except Unresponsive.
func Attacks() []protocols.Attack {
	type wire = protocols.WireMessage
	return []protocols.Attack{
		newAttack("drop", "forwards all but one update of each round", func(d *attacker, m wire) wire {
			if w := d.batchToForward(m); w != nil && len(w.items) > 0 {
				w.items = w.items[1:]
			}
			return m
		}),
		newAttack("hoard", "sends empty SERVE messages", func(d *attacker, m wire) wire {
			if w := d.batchToForward(m); w != nil {
				w.items = nil
			}
			return m
		}),
		newAttack("inflate", "forwards an update with a higher count than it received", func(d *attacker, m wire) wire {
			if w := d.batchToForward(m); w != nil && len(w.items) > 0 {
				w.items[0].count++
			}
			return m
		}),
		newAttack("mute", "never contacts a successor", func(_ *attacker, m wire) wire {
			switch m.(type) {
			case *KeyRequest, *Accuse:
				return nil
			}
			return m
		}),
		newAttack("skip", "does not contact the first of its successors", func(d *attacker, m wire) wire {
			switch m.(type) {
			case *KeyRequest, *Accuse:
				if x := exchangeOf(m); x.From == d.node.self &&
					d.node.findRound(x.Round).graph.Successors(x.From)[0] == x.To {
					return nil
				}
			}
			return m
		}),
		newAttack("refuse", "refuses to receive updates", func(d *attacker, m wire) wire {
			switch m.(type) {
			case *KeyResponse, *Answer, *Receipt:
				return nil
			case *Ack:
				return d.dropIf(m, exchangeOf(m).To == d.node.self)
			}
			return m
		}),
		newAttack("no-ack", "acknowledges only when its monitors ask", func(d *attacker, m wire) wire {
			if _, ok := m.(*Ack); ok {
				return d.dropIf(m, exchangeOf(m).To == d.node.self)
			}
			return m
		}),
		newAttack("false-ack", "acknowledges a different set than it received", func(d *attacker, m wire) wire {
			a, ok := m.(*Ack)
			if !ok || a.Exchange.To != d.node.self || d.node.isEmptyAck(a) {
				return m
			}
			forged := *a
			forged.Sums = slices.Clone(a.Sums)
			for i := range forged.Sums {
				forged.Sums[i].Hash = d.node.emptyHash
			}
			forged.Signature = d.node.auth.Sign(TagAck, forged.digest(d.node.auth))
			return &forged
		}),
		newAttack("hide", "hides its first predecessor's updates from its monitors", func(d *attacker, m wire) wire {
			first := func(r uint64) protocols.NodeID {
				if p := d.node.findRound(r).graph.Predecessors(d.node.self); len(p) > 0 {
					return p[0]
				}
				return protocols.Nobody
			}
			switch m := m.(type) {
			case *Receipt:
				x := &m.Ack.Exchange
				return d.dropIf(m, x.To == d.node.self && x.From == first(x.Round))
			case *Report:
				if m.Node != d.node.self || len(m.Received) == 0 {
					return m
				}
				x := d.node.findRound(m.Round)
				forged := *m
				forged.Received = slices.Clone(m.Received)
				forged.Received[0] = protocols.Digest{}
				forged.Signature = d.node.auth.Sign(TagReport, forged.digest(d.node.auth))
				*x.report = forged // retransmissions must carry the same false report
				return x.report
			}
			return m
		}),
		newAttack("cofactor", "sends a cofactor that does not match the secret", func(d *attacker, m wire) wire {
			k, ok := m.(*KeyResponse)
			if !ok {
				return m
			}
			// Replace the cofactors with those of unrelated keys. They have the right size but wrong values.
			s := d.node.findRound(k.Exchange.Round).keys.Shares
			other := d.node.Scheme.Draw(d.node.env.Rand(), len(s))
			for j := range s {
				s[j].Cofactor = other.Shares[j].Cofactor
			}
			return m
		}),
		newAttack("short-cofactor", "sends a cofactor of the wrong size", func(d *attacker, m wire) wire {
			if k, ok := m.(*KeyResponse); ok {
				s := d.node.findRound(k.Exchange.Round).keys.Shares
				for j := range s {
					s[j].Cofactor = []byte{2}
				}
			}
			return m
		}),
		newAttack("secret", "sends an invalid secret", func(d *attacker, m wire) wire {
			k, ok := m.(*KeyResponse)
			if !ok {
				return m
			}
			forged := *k
			forged.Secret = make([]byte, len(k.Secret))
			forged.Signature = d.node.auth.Sign(TagKeyResponse, forged.digest(d.node.auth))
			return &forged
		}),
		newAttack("split-key", "gives each predecessor a different key, so that it can choose which updates count",
			func(d *attacker, m wire) wire {
				k, ok := m.(*KeyResponse)
				if !ok {
					return m
				}
				x, j := d.node.findInbound(&k.Exchange)
				if x.inbound[j].response != k { // k is already the forged response
					return m
				}
				keep := x.keys.Commitment
				other := d.node.Scheme.Draw(d.node.env.Rand(), len(x.inbound))
				x.keys.Shares[j], x.keys.Commitment = other.Shares[j], other.Commitment
				x.inbound[j].response = nil
				forged := d.node.keyResponseFor(x, j)
				x.keys.Commitment = keep
				return forged
			}),
		newAttack("wrong-key", "gives its first successor the wrong key for the round", func(d *attacker, m wire) wire {
			s, ok := m.(*Serve)
			if !ok {
				return m
			}
			x, o := d.node.findOutbound(&s.Attestation.Exchange)
			if o != &x.outbound[0] || o.sendCount > 0 && o.attestationDigest != s.Attestation.digest(d.node.auth) {
				return m
			}
			for i := range s.Batches {
				k, _ := d.node.predecessorCount(d.node.self, s.Batches[i].Round)
				other := d.node.Scheme.Draw(d.node.env.Rand(), k)
				s.Batches[i].Key, s.Batches[i].Commitment = other.Key, other.Commitment
			}
			a := &s.Attestation
			a.Content = s.digest(d.node.auth)
			o.attestationDigest = a.digest(d.node.auth)
			a.Signature = d.node.auth.Sign(TagAttestation, o.attestationDigest)
			return s
		}),
		newAttack("repeat", "replays the previous round's SERVE", func(d *attacker, m wire) wire {
			if s, ok := m.(*Serve); ok {
				old := d.previousServe
				d.previousServe = s
				if old != nil {
					return old
				}
			}
			return m
		}),
		newAttack("stranger-serve", "sends SERVE to a node that is not its successor, without a key request",
			func(d *attacker, m wire) wire {
				s, ok := m.(*Serve)
				if !ok {
					return m
				}
				forged := *s
				forged.Attestation.Exchange.To = d.nonSuccessor(s.Attestation.Exchange.Round)
				forged.Attestation.Signature = d.node.auth.Sign(TagAttestation, forged.Attestation.digest(d.node.auth))
				d.sendDirect(forged.Attestation.Exchange.To, &forged)
				return m
			}),
		newAttack("garbled-answer", "sends its secret only through monitors, as undecryptable data",
			func(d *attacker, m wire) wire {
				switch m := m.(type) {
				case *KeyResponse:
					return nil
				case *Answer:
					forged := *m
					forged.Box = []byte("garbled")
					forged.Signature = d.node.auth.Sign(TagAnswer, forged.digest(d.node.auth))
					return &forged
				}
				return m
			}),
		newAttack("garbled-box", "serves only through monitors, with undecryptable data",
			func(d *attacker, m wire) wire {
				switch m := m.(type) {
				case *Serve:
					return nil
				case *Accuse:
					if m.Exchange.From != d.node.self || len(m.Box) == 0 {
						return m
					}
					forged := *m
					forged.Box = []byte("garbled")
					forged.Signature = d.node.auth.Sign(TagAccuse, forged.digest(d.node.auth))
					return &forged
				}
				return m
			}),
		newAttack("forge", "changes an update that it forwards", func(d *attacker, m wire) wire {
			if w := d.batchToForward(m); w != nil && len(w.items) > 0 {
				u := *w.items[0].Update
				u.Payload = append(slices.Clone(u.Payload), 1)
				w.items[0].storedUpdate = &storedUpdate{Update: &u}
			}
			return m
		}),
		newAttack("idle", "does nothing as a designated monitor", func(_ *attacker, m wire) wire {
			if _, ok := m.(*Lift); ok {
				return nil
			}
			return m
		}),
		newAttack("withhold", "as a designated monitor, sends LIFT but withholds acknowledgements",
			func(d *attacker, m wire) wire {
				switch m := m.(type) {
				case *Ack:
					return d.dropIf(m, m.Exchange.To != d.node.self)
				case *Withheld:
					return nil
				}
				return m
			}),
		newAttack("false-lift", "sends the other monitors a wrong hash", func(d *attacker, m wire) wire {
			l, ok := m.(*Lift)
			if !ok {
				return m
			}
			forged := *l
			// Substitute the lifted hash of another exchange.
			for _, r := range d.node.findRound(l.Exchange.Round).watchedNodes {
				for j := range r.inbound {
					if v := r.inbound[j].liftedHash; v != nil && !v.Equal(l.Value) {
						forged.Value = v
					}
				}
			}
			if bytes.Equal(forged.Value, l.Value) {
				return m
			}
			forged.Signature = d.node.auth.Sign(TagLift, forged.digest(d.node.auth))
			return &forged
		}),
		newAttack("stranger", "starts an exchange with a node that is not its successor",
			func(d *attacker, m wire) wire {
				k, ok := m.(*KeyRequest)
				if !ok {
					return m
				}
				forged := *k
				forged.Exchange.To = d.nonSuccessor(k.Exchange.Round)
				forged.Signature = d.node.auth.Sign(TagKeyRequest, forged.digest(d.node.auth))
				d.sendDirect(forged.Exchange.To, &forged)
				return m
			}),
		newAttack("false-accuser", "accuses all successors, whatever they do", func(d *attacker, m wire) wire {
			if r, ok := m.(*Report); ok && r.Node == d.node.self && r.Round == d.node.round {
				x := d.node.findRound(r.Round)
				for i := range x.outbound {
					o := outboundExchange{to: x.outbound[i].to}
					d.node.accuse(x, &o)
				}
			}
			return m
		}),
		newAttack("two-reports", "sends each monitor a different report", func(d *attacker, m wire) wire {
			if r, ok := m.(*Report); ok && r.Node == d.node.self && len(r.Sent) > 0 {
				forged := *r
				forged.Sent = slices.Clone(r.Sent)
				forged.Sent[0][0] ^= 1
				forged.Signature = d.node.auth.Sign(TagReport, forged.digest(d.node.auth))
				for _, to := range d.node.findRound(r.Round).plan.Monitors(r.Node) {
					d.sendDirect(to, &forged)
				}
			}
			return m
		}),
	}
}

// attacker is a Byzantine behaviour that runs a correct Node and passes every outgoing message through tamper. tamper
// returns the message to send, or nil to drop it, and may also modify the node's state.
type attacker struct {
	adversary.Honest
	node          *Node
	actor         *adversary.Actor
	tamper        func(d *attacker, m protocols.WireMessage) protocols.WireMessage
	previousServe *Serve // saved for replay attacks
}

// Send implements adversary.Behaviour.
func (d *attacker) Send(a *adversary.Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	d.actor = a
	if m = d.tamper(d, m); m != nil {
		a.Pass(e, to, m)
	}
}

// sendDirect sends a message without passing it through tamper.
func (d *attacker) sendDirect(to protocols.NodeID, m protocols.WireMessage) {
	d.actor.Pass(d.actor.Env(d.node.path), protocols.Group{to}, m)
}

// nonSuccessor returns another member that is not a successor of the attacker in the given round.
func (d *attacker) nonSuccessor(number uint64) protocols.NodeID {
	x := d.node.findRound(number)
	i := slices.IndexFunc(x.plan.Members, func(id protocols.NodeID) bool {
		return id != d.node.self && !slices.Contains(x.graph.Successors(d.node.self), id)
	})
	return x.plan.Members[i]
}

func (*attacker) dropIf(m protocols.WireMessage, drop bool) protocols.WireMessage {
	if drop {
		return nil
	}
	return m
}

// batchToForward returns the updates that the attacker received on time in the current round, if m is its report of
// that round. Otherwise it returns nil.
func (d *attacker) batchToForward(m protocols.WireMessage) *forwardBatch {
	if r, ok := m.(*Report); ok && r.Node == d.node.self && r.Round == d.node.round {
		return &d.node.findRound(r.Round).receivedBatches[0]
	}
	return nil
}

// Member is implemented by nodes that wrap a Node and pass this package's messages and timers to it.
type Member interface {
	protocols.Node
	Gossip() *Node
}

// newAttack returns an attack that applies change to every outgoing message. The attacked node must be a Node or a
// Member.
func newAttack(
	name, doc string, change func(d *attacker, m protocols.WireMessage) protocols.WireMessage,
) protocols.Attack {
	table := func() *protocols.MessageTable { return protocols.NewMessageTable(MessageTypes()) }
	a := adversary.Own(name, doc, nil, table, nil)
	a.New = func(c *protocols.Config, o protocols.Options, peers protocols.Group) protocols.Adversary {
		t := new(nodeBindingAdversary)
		begin := func(*protocols.Config, protocols.Options) adversary.Behaviour {
			t.attacker = &attacker{tamper: change}
			return t.attacker
		}
		t.Adversary = adversary.Own(name, doc, nil, table, begin).New(c, o, peers)
		return t
	}
	return a
}

// nodeBindingAdversary is an adversary that gives its attacker access to the decorated Node.
type nodeBindingAdversary struct {
	protocols.Adversary
	attacker *attacker
}

// Node implements protocols.Adversary.
func (t *nodeBindingAdversary) Node(lane int, inner protocols.Node) protocols.Node {
	if m, ok := inner.(Member); ok {
		t.attacker.node = m.Gossip()
	} else {
		t.attacker.node = inner.(*Node)
	}
	return t.Adversary.Node(lane, inner)
}
