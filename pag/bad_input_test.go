// SPDX-License-Identifier: Apache-2.0

package pag

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/pag/sethash"
	"github.com/edgebft/edgebft/protocols"
)

// Bad input is refused, and whoever sent it is named: by a proof where it signed that, else by an
// event.
func TestBadInput(t *testing.T) {
	type wire = protocols.WireMessage
	off := func(b []byte) []byte { return bytes.Repeat([]byte{0xff}, len(b)) } // no element, no exponent
	sign := func(d *deviant, t protocols.Tag, x protocols.Digest) []byte { return d.node.auth.Sign(t, x) }
	for _, c := range []struct {
		name, want string
		change     func(d *deviant, m wire) wire
	}{
		{"a cofactor that is none", "bad-cofactor", func(d *deviant, m wire) wire {
			if r, ok := m.(*Receipt); ok && r.Ack.Exchange.To == d.node.self {
				lie := *r
				lie.Cofactor = off(r.Cofactor)
				lie.Ack.Cofactor = cofactorDigest(d.node.auth, lie.Cofactor)
				lie.Ack.Signature = sign(d, TagAck, lie.Ack.digest(d.node.auth))
				return &lie
			}
			return m
		}},
		{"a tampered update", "bad-serve", func(d *deviant, m wire) wire {
			if w := d.received(m); w != nil && len(w.items) > 0 {
				u := *w.items[0].Update
				u.Payload = slices.Clone(u.Payload)
				u.Payload[0] ^= 1
				w.items[0].held = &held{Update: &u}
			}
			return m
		}},
		{"an update of another round", "bad-serve", func(d *deviant, m wire) wire {
			if w := d.received(m); w != nil && len(w.items) > 0 {
				u := *w.items[0].Update
				u.Created++
				w.items[0].held = &held{Update: &u}
			}
			return m
		}},
		{"a Serve from somebody who is no predecessor", "stranger", func(d *deviant, m wire) wire {
			if s, ok := m.(*Serve); ok {
				lie := *s
				a := &lie.Attestation
				a.Exchange.To = d.stranger(a.Exchange.Round)
				a.Signature = sign(d, TagAttestation, a.digest(d.node.auth))
				d.pass(a.Exchange.To, &lie)
			}
			return m
		}},
		{"an attestation off the group", "bad-serve", func(d *deviant, m wire) wire {
			if s, ok := m.(*Serve); ok {
				s.Attestation.Forward = off(s.Attestation.Forward)
				s.Attestation.Signature = sign(d, TagAttestation, s.Attestation.digest(d.node.auth))
			}
			return m
		}},
		{"a commitment off the group", "bad-secret", func(d *deviant, m wire) wire {
			if k, ok := m.(*KeyResponse); ok {
				lie := *k
				lie.Share = off(k.Share)
				lie.Signature = sign(d, TagKeyResponse, lie.digest(d.node.auth))
				return &lie
			}
			return m
		}},
		{"a lift off the group", "bad-lift", func(d *deviant, m wire) wire {
			if l, ok := m.(*Lift); ok && l.By == d.node.self {
				lie := *l
				lie.Value = off(l.Value)
				lie.Signature = sign(d, TagLift, lie.digest(d.node.auth))
				return &lie
			}
			return m
		}},
		{"replays", "", func(d *deviant, m wire) wire {
			if s, ok := m.(*Serve); ok {
				if d.old != nil {
					d.pass(d.old.Attestation.Exchange.To, d.old)
				}
				d.old = s
			}
			return m
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := reference(t, 20)
			w.updates, w.size = 4, 40
			o, err := protocols.ResolveOptions(attack("x", "", nil).Options, map[string]int64{"after": int64(w.config.Round) * 6})
			require.NoError(t, err)
			w.adversaries[7] = attack("x", "", c.change).New(&protocols.Config{Self: 7, N: w.n, Replicas: protocols.Replicas(w.n)}, o, nil)
			w.run(12)
			if c.want != "" {
				require.Len(t, w.verdicts(), 1)
				require.Contains(t, w.verdicts()[0], "7 "+c.want)
				return
			}
			require.Empty(t, w.verdicts())
			require.NotEmpty(t, w.events)
			for _, e := range w.events {
				require.True(t, strings.Contains(e, "protocol 7: it sends again"), e)
			}
		})
	}
}

// stirred gets, after each message, one that differs in some bytes, with signatures that are good all
// the same: whoever lies can sign anything.
type stirred struct{ r *rand.Rand }

type stirredNode struct {
	protocols.Node
	stirred
	table *protocols.MessageTable
	taken int
}

func (stirred) Env(_ int, e protocols.Env) protocols.Env { return e }

func (s stirred) Node(_ int, n protocols.Node) protocols.Node {
	return &stirredNode{Node: n, stirred: s, table: protocols.NewMessageTable(MessageTypes())}
}

// Receive implements protocols.Node.
func (s *stirredNode) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	s.Node.Receive(e, m, v)
	b, err := m.(protocols.WireMessage).MarshalMsg(nil)
	if err != nil {
		panic(err)
	}
	for range 4 {
		c := slices.Clone(b)
		for range 1 + s.r.IntN(3) {
			c[s.r.IntN(min(len(c), 400))] = byte(s.r.Uint32())
		}
		changed := s.table.Lookup(m.Tag()).New()
		if rest, err := changed.UnmarshalMsg(c); err == nil && len(rest) == 0 {
			s.taken++
			s.Node.Receive(e, changed, v)
		}
	}
}

// Whatever decodes, no node breaks down over it, and no correct one is convicted of cheating because of it.
func TestAnyInput(t *testing.T) {
	for _, scheme := range []string{"modelled-ristretto255", "modelled-modexp-1024"} {
		w := reference(t, 12)
		var err error
		w.config.Scheme, err = sethash.New(scheme)
		require.NoError(t, err)
		w.updates, w.size = 3, 20
		w.lossy(50_000) // so that all kinds of message come about
		w.adversary(7, "drop")
		victims := protocols.Group{2, 5}
		for _, id := range victims {
			w.adversaries[id] = stirred{rand.New(rand.NewPCG(uint64(id), 1))}
		}
		w.run(12)
		for _, v := range w.registrar.Verdicts {
			require.True(t, v.Accused == 7 || victims.Index(v.Accused) >= 0 || !v.Kind.Cheating(), "%v of %d", v.Kind, v.Accused)
		}
	}
}
