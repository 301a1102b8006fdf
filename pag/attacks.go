// SPDX-License-Identifier: Apache-2.0

package pag

import (
	"bytes"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/adversary"
)

// Attacks lists what a selfish or lying node may do, at least one way for each row of the
// table of blame.
func Attacks() []protocols.Attack {
	return []protocols.Attack{
		attack("drop", "forwards all but one update of each round", func(d *deviant, m protocols.WireMessage) protocols.WireMessage {
			if w := d.received(m); w != nil && len(w.items) > 0 {
				w.items = w.items[1:]
			}
			return m
		}),
		attack("hoard", "sends empty SERVE messages", func(d *deviant, m protocols.WireMessage) protocols.WireMessage {
			if w := d.received(m); w != nil {
				w.items = nil
			}
			return m
		}),
		attack("inflate", "forwards an update with a higher count than it received", func(d *deviant, m protocols.WireMessage) protocols.WireMessage {
			if w := d.received(m); w != nil && len(w.items) > 0 {
				w.items[0].count++
			}
			return m
		}),
		attack("mute", "never contacts a successor", func(_ *deviant, m protocols.WireMessage) protocols.WireMessage {
			switch m.(type) {
			case *KeyRequest, *Accuse:
				return nil
			}
			return m
		}),
		attack("skip", "does not contact the first of its successors", func(d *deviant, m protocols.WireMessage) protocols.WireMessage {
			switch m.(type) {
			case *KeyRequest, *Accuse:
				if x := exchangeOf(m); x.From == d.node.self && d.node.slot(x.Round).at.Successors(x.From)[0] == x.To {
					return nil
				}
			}
			return m
		}),
		attack("refuse", "refuses to receive updates", func(d *deviant, m protocols.WireMessage) protocols.WireMessage {
			switch m.(type) {
			case *KeyResponse, *Answer, *Receipt:
				return nil
			case *Ack:
				return d.unless(m, exchangeOf(m).To == d.node.self)
			}
			return m
		}),
		attack("no-ack", "acknowledges only when its monitors ask", func(d *deviant, m protocols.WireMessage) protocols.WireMessage {
			if _, ok := m.(*Ack); ok {
				return d.unless(m, exchangeOf(m).To == d.node.self)
			}
			return m
		}),
		attack("false-ack", "acknowledges a different set than it received", func(d *deviant, m protocols.WireMessage) protocols.WireMessage {
			a, ok := m.(*Ack)
			if !ok || a.Exchange.To != d.node.self || d.node.empty(a) {
				return m
			}
			lie := *a
			lie.Sums = slices.Clone(a.Sums)
			for i := range lie.Sums {
				lie.Sums[i].Hash = d.node.nothing
			}
			lie.Signature = d.node.auth.Sign(TagAck, lie.digest(d.node.auth))
			return &lie
		}),
		attack("hide", "hides its first predecessor's updates from its monitors", func(d *deviant, m protocols.WireMessage) protocols.WireMessage {
			first := func(r uint64) protocols.NodeID {
				if p := d.node.slot(r).at.Predecessors(d.node.self); len(p) > 0 {
					return p[0]
				}
				return protocols.Nobody
			}
			switch m := m.(type) {
			case *Receipt:
				return d.unless(m, m.Ack.Exchange.To == d.node.self && m.Ack.Exchange.From == first(m.Ack.Exchange.Round))
			case *Report:
				if m.Node != d.node.self || len(m.Received) == 0 {
					return m
				}
				x := d.node.slot(m.Round)
				lie := *m
				lie.Received = slices.Clone(m.Received)
				lie.Received[0] = protocols.Digest{}
				lie.Signature = d.node.auth.Sign(TagReport, lie.digest(d.node.auth))
				*x.report = lie // it sticks to the lie
				return x.report
			}
			return m
		}),
		attack("cofactor", "sends a cofactor that does not match the secret", func(d *deviant, m protocols.WireMessage) protocols.WireMessage {
			k, ok := m.(*KeyResponse)
			if !ok {
				return m
			}
			// Another draw gives one of the right size.
			s := d.node.slot(k.Exchange.Round).keys.Shares
			other := d.node.Scheme.Draw(d.node.env.Rand(), len(s))
			for j := range s {
				s[j].Cofactor = other.Shares[j].Cofactor
			}
			return m
		}),
		attack("short-cofactor", "sends a cofactor of the wrong size", func(d *deviant, m protocols.WireMessage) protocols.WireMessage {
			if k, ok := m.(*KeyResponse); ok {
				s := d.node.slot(k.Exchange.Round).keys.Shares
				for j := range s {
					s[j].Cofactor = []byte{2}
				}
			}
			return m
		}),
		attack("secret", "sends an invalid secret", func(d *deviant, m protocols.WireMessage) protocols.WireMessage {
			k, ok := m.(*KeyResponse)
			if !ok {
				return m
			}
			lie := *k
			lie.Secret = make([]byte, len(k.Secret))
			lie.Signature = d.node.auth.Sign(TagKeyResponse, lie.digest(d.node.auth))
			return &lie
		}),
		attack("split-key", "gives each predecessor a different key, so that it can choose which updates count", func(d *deviant, m protocols.WireMessage) protocols.WireMessage {
			k, ok := m.(*KeyResponse)
			if !ok {
				return m
			}
			x, j := d.node.inbound(&k.Exchange)
			if x.in[j].response != k { // it did already
				return m
			}
			keep := x.keys.Commitment
			other := d.node.Scheme.Draw(d.node.env.Rand(), len(x.in))
			x.keys.Shares[j], x.keys.Commitment = other.Shares[j], other.Commitment
			x.in[j].response = nil
			lie := d.node.response(x, j)
			x.keys.Commitment = keep
			return lie
		}),
		attack("wrong-key", "gives its first successor the wrong key for the round", func(d *deviant, m protocols.WireMessage) protocols.WireMessage {
			s, ok := m.(*Serve)
			if !ok {
				return m
			}
			x, o := d.node.outbound(&s.Attestation.Exchange)
			if o != &x.out[0] || o.sent > 0 && o.content != s.Attestation.digest(d.node.auth) {
				return m
			}
			for i := range s.Batches {
				k, _ := d.node.expected(d.node.self, s.Batches[i].Round)
				other := d.node.Scheme.Draw(d.node.env.Rand(), k)
				s.Batches[i].Key, s.Batches[i].Commitment = other.Key, other.Commitment
			}
			a := &s.Attestation
			a.Content = s.digest(d.node.auth)
			o.content = a.digest(d.node.auth)
			a.Signature = d.node.auth.Sign(TagAttestation, o.content)
			return s
		}),
		attack("repeat", "replays the previous round's SERVE", func(d *deviant, m protocols.WireMessage) protocols.WireMessage {
			if s, ok := m.(*Serve); ok {
				old := d.old
				d.old = s
				if old != nil {
					return old
				}
			}
			return m
		}),
		attack("stranger-serve", "sends SERVE to a node that is not its successor, without a key request", func(d *deviant, m protocols.WireMessage) protocols.WireMessage {
			s, ok := m.(*Serve)
			if !ok {
				return m
			}
			lie := *s
			lie.Attestation.Exchange.To = d.stranger(s.Attestation.Exchange.Round)
			lie.Attestation.Signature = d.node.auth.Sign(TagAttestation, lie.Attestation.digest(d.node.auth))
			d.pass(lie.Attestation.Exchange.To, &lie)
			return m
		}),
		attack("garbled-answer", "sends its secret only through monitors, as undecryptable data", func(d *deviant, m protocols.WireMessage) protocols.WireMessage {
			switch m := m.(type) {
			case *KeyResponse:
				return nil
			case *Answer:
				lie := *m
				lie.Box = []byte("garbled")
				lie.Signature = d.node.auth.Sign(TagAnswer, lie.digest(d.node.auth))
				return &lie
			}
			return m
		}),
		attack("garbled-box", "serves only through monitors, with undecryptable data", func(d *deviant, m protocols.WireMessage) protocols.WireMessage {
			switch m := m.(type) {
			case *Serve:
				return nil
			case *Accuse:
				if m.Exchange.From != d.node.self || len(m.Box) == 0 {
					return m
				}
				lie := *m
				lie.Box = []byte("garbled")
				lie.Signature = d.node.auth.Sign(TagAccuse, lie.digest(d.node.auth))
				return &lie
			}
			return m
		}),
		attack("forge", "changes an update that it forwards", func(d *deviant, m protocols.WireMessage) protocols.WireMessage {
			if w := d.received(m); w != nil && len(w.items) > 0 {
				u := *w.items[0].Update
				u.Payload = append(slices.Clone(u.Payload), 1)
				w.items[0].held = &held{Update: &u}
			}
			return m
		}),
		attack("idle", "does nothing as a designated monitor", func(_ *deviant, m protocols.WireMessage) protocols.WireMessage {
			if _, ok := m.(*Lift); ok {
				return nil
			}
			return m
		}),
		attack("withhold", "as a designated monitor, sends LIFT but withholds acknowledgements", func(d *deviant, m protocols.WireMessage) protocols.WireMessage {
			switch m := m.(type) {
			case *Ack:
				return d.unless(m, m.Exchange.To != d.node.self)
			case *Withheld:
				return nil
			}
			return m
		}),
		attack("false-lift", "sends the other monitors a wrong hash", func(d *deviant, m protocols.WireMessage) protocols.WireMessage {
			l, ok := m.(*Lift)
			if !ok {
				return m
			}
			lie := *l
			for _, r := range d.node.slot(l.Exchange.Round).watch { // that of some other exchange
				for j := range r.from {
					if v := r.from[j].value; v != nil && !v.Equal(l.Value) {
						lie.Value = v
					}
				}
			}
			if bytes.Equal(lie.Value, l.Value) {
				return m
			}
			lie.Signature = d.node.auth.Sign(TagLift, lie.digest(d.node.auth))
			return &lie
		}),
		attack("stranger", "starts an exchange with a node that is not its successor", func(d *deviant, m protocols.WireMessage) protocols.WireMessage {
			k, ok := m.(*KeyRequest)
			if !ok {
				return m
			}
			lie := *k
			lie.Exchange.To = d.stranger(k.Exchange.Round)
			lie.Signature = d.node.auth.Sign(TagKeyRequest, lie.digest(d.node.auth))
			d.pass(lie.Exchange.To, &lie)
			return m
		}),
		attack("false-accuser", "accuses all successors, whatever they do", func(d *deviant, m protocols.WireMessage) protocols.WireMessage {
			if r, ok := m.(*Report); ok && r.Node == d.node.self && r.Round == d.node.round {
				x := d.node.slot(r.Round)
				for i := range x.out {
					o := outbound{to: x.out[i].to}
					d.node.accuse(x, &o)
				}
			}
			return m
		}),
		attack("two-reports", "sends each monitor a different report", func(d *deviant, m protocols.WireMessage) protocols.WireMessage {
			if r, ok := m.(*Report); ok && r.Node == d.node.self && len(r.Sent) > 0 {
				lie := *r
				lie.Sent = slices.Clone(r.Sent)
				lie.Sent[0][0] ^= 1
				lie.Signature = d.node.auth.Sign(TagReport, lie.digest(d.node.auth))
				for _, to := range d.node.slot(r.Round).plan.Monitors(r.Node) {
					d.pass(to, &lie)
				}
			}
			return m
		}),
	}
}

// deviant is a node that is honest except that change alters the messages that it sends. change may also
// alter what the node remembers.
type deviant struct {
	adversary.Honest
	node   *Node
	actor  *adversary.Actor
	change func(d *deviant, m protocols.WireMessage) protocols.WireMessage
	old    *Serve // the last one
}

// Send implements adversary.Behaviour.
func (d *deviant) Send(a *adversary.Actor, e protocols.Env, to protocols.Group, m protocols.WireMessage) {
	d.actor = a
	if m = d.change(d, m); m != nil {
		a.Pass(e, to, m)
	}
}

// pass sends a message as it is.
func (d *deviant) pass(to protocols.NodeID, m protocols.WireMessage) {
	d.actor.Pass(d.actor.Env(d.node.path), protocols.Group{to}, m)
}

// stranger returns a member that the node need not serve in a round.
func (d *deviant) stranger(number uint64) protocols.NodeID {
	x := d.node.slot(number)
	i := slices.IndexFunc(x.plan.Members, func(id protocols.NodeID) bool {
		return id != d.node.self && !slices.Contains(x.at.Successors(d.node.self), id)
	})
	return x.plan.Members[i]
}

func (*deviant) unless(m protocols.WireMessage, drop bool) protocols.WireMessage {
	if drop {
		return nil
	}
	return m
}

// received returns what the node received in time in a round that it is about to report.
func (d *deviant) received(m protocols.WireMessage) *owed {
	if r, ok := m.(*Report); ok && r.Node == d.node.self && r.Round == d.node.round {
		return &d.node.slot(r.Round).owed[0]
	}
	return nil
}

// Member is a node that has a Node in it, which gets the messages and timers of this package.
type Member interface {
	protocols.Node
	Gossip() *Node
}

// attack makes an attack of a change. The node that it decorates must be a Node or a Member.
func attack(name, doc string, change func(d *deviant, m protocols.WireMessage) protocols.WireMessage) protocols.Attack {
	table := func() *protocols.MessageTable { return protocols.NewMessageTable(MessageTypes()) }
	a := adversary.Own(name, doc, nil, table, nil)
	a.New = func(c *protocols.Config, o protocols.Options, peers protocols.Group) protocols.Adversary {
		t := new(tap)
		begin := func(*protocols.Config, protocols.Options) adversary.Behaviour {
			t.deviant = &deviant{change: change}
			return t.deviant
		}
		t.Adversary = adversary.Own(name, doc, nil, table, begin).New(c, o, peers)
		return t
	}
	return a
}

// tap shows the behaviour the node that it decorates.
type tap struct {
	protocols.Adversary
	deviant *deviant
}

// Node implements protocols.Adversary.
func (t *tap) Node(lane int, inner protocols.Node) protocols.Node {
	if m, ok := inner.(Member); ok {
		t.deviant.node = m.Gossip()
	} else {
		t.deviant.node = inner.(*Node)
	}
	return t.Adversary.Node(lane, inner)
}
