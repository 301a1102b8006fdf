// SPDX-License-Identifier: Apache-2.0

package pag

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// offlineVerifier returns a function that verifies verdicts as an outsider would, from public data only.
func (w *simulation) offlineVerifier() func(v *Verdict) error {
	ring := auth.NewModelled(w.net.Cluster, w.net.Seed)
	return func(v *Verdict) error {
		return Prove(&w.config, []*Epoch{w.config.Genesis}, auth.New(ring.Keys(12345), "", nil), "", v)
	}
}

// An outsider can verify every kind of verdict, and rejects it if any bit is flipped.
func TestBitFlipInvalidatesVerdict(t *testing.T) {
	skipIfShort(t)
	limit := testenv.Size(100, 3000) // flipped bits per verdict
	seen := map[Offence]bool{}
	for _, a := range append(Attacks(), protocols.Attack{Name: "silent"}) {
		w := paperSimulation(t, 30)
		w.updatesPerRound, w.updateSize = 3, 20
		w.setAttack(7, a.Name)
		w.run(11)
		check := w.offlineVerifier()
		for _, v := range w.registrar.Verdicts {
			seen[v.Kind] = true
			require.NoError(t, check(v))
			b, err := v.MarshalMsg(nil)
			require.NoError(t, err)
			flips := len(b) * 8
			r := rand.New(rand.NewPCG(1, 2))
			for i := range min(flips, limit) {
				if flips > limit {
					i = r.IntN(flips)
				}
				c := slices.Clone(b)
				c[i/8] ^= 1 << (i % 8)
				changed := new(Verdict)
				if rest, err := changed.UnmarshalMsg(c); err != nil || len(rest) > 0 {
					continue
				}
				if again, err := changed.MarshalMsg(nil); err != nil || string(again) != string(c) {
					continue // hosts reject non-canonical encodings
				}
				require.Error(t, check(changed), "%s: %v with bit %d of %d flipped", a.Name, v.Kind, i, flips)
			}
		}
	}
	require.Len(t, seen, int(endOfOffences)-1, "%v", seen)
}

// messageRecorder is an adversary that only records the messages that a node sends.
type messageRecorder struct{ sent *[]protocols.WireMessage }

type recordingEnv struct {
	protocols.Env
	messageRecorder
}

func (s messageRecorder) Env(_ int, e protocols.Env) protocols.Env    { return recordingEnv{e, s} }
func (s messageRecorder) Node(_ int, n protocols.Node) protocols.Node { return n }

func (s recordingEnv) Send(to protocols.NodeID, m protocols.WireMessage) {
	*s.sent = append(*s.sent, m)
	s.Env.Send(to, m)
}

func (s recordingEnv) Multicast(to protocols.Group, m protocols.WireMessage) {
	*s.sent = append(*s.sent, m)
	s.Env.Multicast(to, m)
}

// A correct node cannot be framed with any combination of its own messages and arbitrary messages of other nodes.
func TestRandomEvidenceCannotFrameCorrectNode(t *testing.T) {
	w := paperSimulation(t, 12)
	w.updatesPerRound, w.updateSize = 2, 20
	w.setLoss(100_000) // loss triggers the dispute messages too
	var sent []protocols.WireMessage
	for i := range protocols.NodeID(12) {
		w.adversaries[i] = messageRecorder{&sent}
	}
	w.run(9)
	check := w.offlineVerifier()
	ring := auth.NewModelled(w.net.Cluster, w.net.Seed)
	byTag := map[protocols.Tag][]protocols.WireMessage{}
	for _, m := range sent {
		byTag[m.Tag()] = append(byTag[m.Tag()], m)
	}
	types := protocols.NewMessageTable(MessageTypes())

	rapid.Check(t, func(t *rapid.T) {
		victim := protocols.NodeID(rapid.IntRange(0, 11).Draw(t, "victim"))
		round := uint64(rapid.IntRange(2, 7).Draw(t, "round"))
		// pick returns a recorded message that involves the victim near the chosen round. It may mutate the message,
		// and then signs it again unless the signer is the victim.
		pick := func(tag protocols.Tag) protocols.WireMessage {
			var list []protocols.WireMessage
			for _, m := range byTag[tag] {
				if r := roundOf(m); r+2 < round || r > round+1 {
					continue
				}
				if r, ok := m.(*Report); ok && r.Node != victim {
					continue
				}
				if x := exchangeOf(m); x != nil && x.From != victim && x.To != victim {
					continue
				}
				list = append(list, m)
			}
			if len(list) == 0 {
				t.Skip("no such message")
			}
			m := rapid.SampledFrom(list).Draw(t, "message")
			mutations := types.Lookup(tag).Mutations
			if len(mutations) > 0 && rapid.Bool().Draw(t, "mutate") {
				m = rapid.SampledFrom(mutations).Draw(t, "mutation").Apply(m, nil)
				signAgain(m, victim, ring)
			}
			return m
		}
		v := &Verdict{
			Kind: Offence(rapid.IntRange(1, int(endOfOffences)-1).Draw(t, "kind")), Accused: victim, Round: round,
		}
		n := requiredEvidence[v.Kind]
		count := func(i int) int {
			if n[i] == anyEvidenceCount {
				return rapid.IntRange(0, 4).Draw(t, "count")
			}
			return n[i]
		}
		for range count(0) {
			v.Requests = append(v.Requests, *pick(TagKeyRequest).(*KeyRequest))
		}
		for range count(1) {
			v.Responses = append(v.Responses, *pick(TagKeyResponse).(*KeyResponse))
		}
		for range count(2) {
			v.Serves = append(v.Serves, *pick(TagServe).(*Serve))
		}
		for range count(4) {
			v.Acks = append(v.Acks, *pick(TagAck).(*Ack))
		}
		for range count(5) {
			v.Receipts = append(v.Receipts, *pick(TagReceipt).(*Receipt))
		}
		for range count(6) {
			v.Lifts = append(v.Lifts, *pick(TagLift).(*Lift))
		}
		for range count(7) {
			v.Reports = append(v.Reports, *pick(TagReport).(*Report))
		}
		for range count(8) {
			v.Accuses = append(v.Accuses, *pick(TagAccuse).(*Accuse))
		}
		for range count(9) {
			v.Answers = append(v.Answers, *pick(TagAnswer).(*Answer))
		}
		v.Private = make([]byte, n[10])
		for range count(11) {
			v.Statements = append(v.Statements, *pick(TagStatement).(*Statement))
		}
		for r := round - 1; r <= round+1; r++ { // try each round that the evidence could refer to
			v.Round = r
			require.Error(t, check(v))
		}
	})
}

// signAgain renews the signature of a mutated message, unless its signer is the victim.
func signAgain(m protocols.WireMessage, victim protocols.NodeID, ring *auth.Ring) {
	sign := func(by protocols.NodeID, t protocols.Tag, d protocols.Digest, proof *[]byte) {
		if by != victim {
			*proof = auth.New(ring.Keys(by), "", nil).Sign(t, d)
		}
	}
	h := auth.New(ring.Keys(0), "", nil)
	switch m := m.(type) {
	case *KeyRequest:
		sign(m.Exchange.From, TagKeyRequest, m.digest(h), &m.Signature)
	case *KeyResponse:
		sign(m.Exchange.To, TagKeyResponse, m.digest(h), &m.Signature)
	case *Serve:
		m.Attestation.Content = m.digest(h)
		sign(m.Attestation.Exchange.From, TagAttestation, m.Attestation.digest(h), &m.Attestation.Signature)
	case *Ack:
		sign(m.Exchange.To, TagAck, m.digest(h), &m.Signature)
	case *Lift:
		sign(m.By, TagLift, m.digest(h), &m.Signature)
	case *Report:
		sign(m.Node, TagReport, m.digest(h), &m.Signature)
	}
}

// Prove rejects verdicts against a correct node that differ from a valid proof in only one respect.
func TestCraftedEvidenceCannotFrameCorrectNode(t *testing.T) {
	w := paperSimulation(t, 12)
	w.updatesPerRound, w.updateSize = 2, 20
	var sent []protocols.WireMessage
	for i := range protocols.NodeID(12) {
		w.adversaries[i] = messageRecorder{&sent}
	}
	w.run(9)
	check := w.offlineVerifier()
	ring := auth.NewModelled(w.net.Cluster, w.net.Seed)
	p := w.nodes[0].plans[0]
	h := auth.New(ring.Keys(0), "", nil)
	find := func(tag protocols.Tag, fits func(m protocols.WireMessage) bool) protocols.WireMessage {
		i := slices.IndexFunc(sent, func(m protocols.WireMessage) bool { return m.Tag() == tag && fits(m) })
		require.GreaterOrEqual(t, i, 0)
		return sent[i]
	}
	report := func(victim protocols.NodeID, round uint64) Report {
		return *find(TagReport, func(m protocols.WireMessage) bool {
			r := m.(*Report)
			return r.Node == victim && r.Round == round
		}).(*Report)
	}
	tried := 0
	for victim := range protocols.NodeID(12) {
		preds := p.Round(4).Predecessors(victim)
		to := p.Round(5).Successors(victim)[0]
		if len(preds) < 2 {
			continue
		}
		tried++
		var receipts []Receipt
		for _, from := range preds {
			receipts = append(receipts, *find(TagReceipt, func(m protocols.WireMessage) bool {
				x := m.(*Receipt).Ack.Exchange
				return x.Round == 4 && x.To == victim && x.From == from
			}).(*Receipt))
		}
		ack := *find(TagAck, func(m protocols.WireMessage) bool {
			x := m.(*Ack).Exchange
			return x.Round == 5 && x.From == victim && x.To == to
		}).(*Ack)
		proof := func(a Ack, r []Receipt) *Verdict {
			return &Verdict{
				Kind: Unbalanced, Accused: victim, Round: 5, Acks: []Ack{a}, Receipts: r,
				Reports: []Report{report(victim, 4), report(victim, 5)},
			}
		}
		require.ErrorContains(t, check(proof(ack, receipts)), errInnocent.Error(), "complete, unmodified evidence")
		require.ErrorContains(t, check(proof(ack, receipts[1:])), "receipt", "one predecessor left out")
		forged := ack
		forged.Sums = slices.Clone(ack.Sums)
		forged.Sums[0].Hash = slices.Clone(forged.Sums[0].Hash)
		forged.Sums[0].Hash[0] ^= 1
		signAgain(&forged, victim, ring)
		require.ErrorContains(t, check(proof(forged, receipts)), "did not accept",
			"the successor signs a different hash")
		// A predecessor signs a different attestation afterwards.
		other := slices.Clone(receipts)
		other[0].Attestation.Forward = slices.Clone(other[0].Attestation.Forward)
		other[0].Attestation.Forward[0] ^= 1
		other[0].Attestation.Signature = auth.New(ring.Keys(preds[0]), "", nil).Sign(TagAttestation,
			other[0].Attestation.digest(h))
		require.ErrorContains(t, check(proof(ack, other)), "belong together")
		require.Error(t, check(&Verdict{
			Kind: Unlisted, Accused: victim, Round: 4, Acks: []Ack{receipts[0].Ack},
			Reports: []Report{report(victim, 4)},
		}))
		require.Error(t, check(&Verdict{
			Kind: Unlisted, Accused: victim, Round: 4, Acks: []Ack{receipts[0].Ack},
			Reports: []Report{report(victim, 5)},
		}))

		// The statements come from nodes that are not the victim's monitors.
		var statements []Statement
		for i := range protocols.NodeID(12) {
			if i != victim && p.Monitors(victim).Index(i) < 0 && len(statements) < 2 {
				s := Statement{
					What: AskReport, Exchange: Exchange{Round: 4, From: victim, To: victim}, Accused: victim, By: i,
				}
				s.Signature = auth.New(ring.Keys(i), "", nil).Sign(TagStatement, s.digest(h))
				statements = append(statements, s)
			}
		}
		require.ErrorContains(t, check(&Verdict{
			Kind: Unresponsive, Accused: victim, Round: 4, Statements: statements,
		}), "different monitors")
		// Both statements come from the same monitor.
		one := Statement{
			What: AskReport, Exchange: Exchange{Round: 4, From: victim, To: victim}, Accused: victim,
			By: p.Monitors(victim)[0],
		}
		one.Signature = auth.New(ring.Keys(one.By), "", nil).Sign(TagStatement, one.digest(h))
		require.ErrorContains(t, check(&Verdict{
			Kind: Unresponsive, Accused: victim, Round: 4, Statements: []Statement{one, one},
		}), "different monitors")
	}
	require.Greater(t, tried, 3)
}
