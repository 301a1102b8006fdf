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

// An invalid signed message leads to a verdict against its sender. A replayed message only causes an event.
func TestInvalidMessagesIdentifyTheirSender(t *testing.T) {
	type wire = protocols.WireMessage
	// off returns bytes that are neither a group element nor an exponent.
	off := func(b []byte) []byte { return bytes.Repeat([]byte{0xff}, len(b)) }
	sign := func(d *attacker, t protocols.Tag, x protocols.Digest) []byte { return d.node.auth.Sign(t, x) }
	for _, c := range []struct {
		name, want string
		change     func(d *attacker, m wire) wire
	}{
		{"a malformed cofactor", "bad-cofactor", func(d *attacker, m wire) wire {
			if r, ok := m.(*Receipt); ok && r.Ack.Exchange.To == d.node.self {
				forged := *r
				forged.Cofactor = off(r.Cofactor)
				forged.Ack.Cofactor = cofactorDigest(d.node.auth, forged.Cofactor)
				forged.Ack.Signature = sign(d, TagAck, forged.Ack.digest(d.node.auth))
				return &forged
			}
			return m
		}},
		{"a tampered update", "bad-serve", func(d *attacker, m wire) wire {
			if w := d.batchToForward(m); w != nil && len(w.items) > 0 {
				u := *w.items[0].Update
				u.Payload = slices.Clone(u.Payload)
				u.Payload[0] ^= 1
				w.items[0].storedUpdate = &storedUpdate{Update: &u}
			}
			return m
		}},
		{"an update of another round", "bad-serve", func(d *attacker, m wire) wire {
			if w := d.batchToForward(m); w != nil && len(w.items) > 0 {
				u := *w.items[0].Update
				u.Created++
				w.items[0].storedUpdate = &storedUpdate{Update: &u}
			}
			return m
		}},
		{"a Serve from a node that is not a predecessor", "stranger", func(d *attacker, m wire) wire {
			if s, ok := m.(*Serve); ok {
				forged := *s
				a := &forged.Attestation
				a.Exchange.To = d.nonSuccessor(a.Exchange.Round)
				a.Signature = sign(d, TagAttestation, a.digest(d.node.auth))
				d.sendDirect(a.Exchange.To, &forged)
			}
			return m
		}},
		{"an attestation outside the group", "bad-serve", func(d *attacker, m wire) wire {
			if s, ok := m.(*Serve); ok {
				s.Attestation.Forward = off(s.Attestation.Forward)
				s.Attestation.Signature = sign(d, TagAttestation, s.Attestation.digest(d.node.auth))
			}
			return m
		}},
		{"a commitment outside the group", "bad-secret", func(d *attacker, m wire) wire {
			if k, ok := m.(*KeyResponse); ok {
				forged := *k
				forged.Share = off(k.Share)
				forged.Signature = sign(d, TagKeyResponse, forged.digest(d.node.auth))
				return &forged
			}
			return m
		}},
		{"a lift outside the group", "bad-lift", func(d *attacker, m wire) wire {
			if l, ok := m.(*Lift); ok && l.By == d.node.self {
				forged := *l
				forged.Value = off(l.Value)
				forged.Signature = sign(d, TagLift, forged.digest(d.node.auth))
				return &forged
			}
			return m
		}},
		{"replays", "", func(d *attacker, m wire) wire {
			if s, ok := m.(*Serve); ok {
				if d.previousServe != nil {
					d.sendDirect(d.previousServe.Attestation.Exchange.To, d.previousServe)
				}
				d.previousServe = s
			}
			return m
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := paperSimulation(t, 20)
			w.updatesPerRound, w.updateSize = 4, 40
			o, err := protocols.ResolveOptions(newAttack("x", "", nil).Options,
				map[string]int64{"after": int64(w.config.Round) * 6})
			require.NoError(t, err)
			cfg := &protocols.Config{Self: 7, N: w.memberCount, Replicas: protocols.Replicas(w.memberCount)}
			w.adversaries[7] = newAttack("x", "", c.change).New(cfg, o, nil)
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

// inputFuzzer follows each message to a node with randomly corrupted copies. The copies skip signature verification,
// because a Byzantine sender can sign anything.
type inputFuzzer struct{ rng *rand.Rand }

type fuzzedNode struct {
	protocols.Node
	inputFuzzer
	table        *protocols.MessageTable
	decodedCount int
}

func (inputFuzzer) Env(_ int, e protocols.Env) protocols.Env { return e }

func (s inputFuzzer) Node(_ int, n protocols.Node) protocols.Node {
	return &fuzzedNode{Node: n, inputFuzzer: s, table: protocols.NewMessageTable(MessageTypes())}
}

// Receive implements protocols.Node.
func (s *fuzzedNode) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	s.Node.Receive(e, m, v)
	b, err := m.(protocols.WireMessage).MarshalMsg(nil)
	if err != nil {
		panic(err)
	}
	for range 4 {
		c := slices.Clone(b)
		for range 1 + s.rng.IntN(3) {
			c[s.rng.IntN(min(len(c), 400))] = byte(s.rng.Uint32())
		}
		changed := s.table.Lookup(m.Tag()).New()
		if rest, err := changed.UnmarshalMsg(c); err == nil && len(rest) == 0 {
			s.decodedCount++
			s.Node.Receive(e, changed, v)
		}
	}
}

// No decodable message makes a node panic or gets a correct node convicted of cheating.
func TestCorruptedMessagesConvictNoCorrectNode(t *testing.T) {
	for _, scheme := range []string{"modelled-ristretto255", "modelled-modexp-1024"} {
		w := paperSimulation(t, 12)
		var err error
		w.config.Scheme, err = sethash.New(scheme)
		require.NoError(t, err)
		w.updatesPerRound, w.updateSize = 3, 20
		w.setLoss(50_000) // loss triggers the dispute messages too
		w.setAttack(7, "drop")
		victims := protocols.Group{2, 5}
		for _, id := range victims {
			w.adversaries[id] = inputFuzzer{rand.New(rand.NewPCG(uint64(id), 1))}
		}
		w.run(12)
		for _, v := range w.registrar.Verdicts {
			require.True(t, v.Accused == 7 || victims.Index(v.Accused) >= 0 || !v.Kind.Cheating(),
				"%v of %d", v.Kind, v.Accused)
		}
	}
}
