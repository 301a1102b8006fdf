// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/evidence"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/test/cluster"
)

func attackByFirstRelay(name string) map[protocols.NodeID]string {
	return map[protocols.NodeID]string{relayID(0): name}
}

func TestFreeRiderIsBarredWithOfflineProof(t *testing.T) {
	w := newWorld(t, setup{relays: 6, realCrypto: true, attacks: attackByFirstRelay("hoard")})
	w.runTo(4, 1)
	w.requireStandings(Member, map[int]string{0: Barred})
	w.requireConvictedOnly(relayID(0))
	require.NotContains(t, w.reports[0].Members, relayID(0))

	c := w.convictions[0][0]
	group, err := evidence.NewGroup(&w.config.Gossip, cluster.ID, Path, c.Epochs, w.Sim.Public)
	require.NoError(t, err)
	judge, err := group.Judge()
	require.NoError(t, err)
	require.NoError(t, judge.Prove(c.Verdict))
}

func TestAttacksExcludeOnlyTheAttacker(t *testing.T) {
	for _, a := range testenv.Sample(pag.Attacks(), 4) {
		t.Run(a.Name, func(t *testing.T) {
			want := Barred
			switch a.Name {
			case "mute", "skip", "refuse", "idle", "withhold", "wrong-key", "garbled-box":
				want = Suspended
			case "no-ack", "false-accuser", "repeat": // the exchanges still complete
				want = Member
			}
			w := newWorld(t, setup{attacks: attackByFirstRelay(a.Name)})
			w.runTo(5, 1)
			w.requireConvictedOnly(relayID(0))
			w.requireStandings(Member, map[int]string{0: want})
		})
	}
}

func TestSuspensionEnds(t *testing.T) {
	w := newWorld(t, setup{relays: 5, attacks: attackByFirstRelay("mute")})
	w.runTo(2+suspensionTerms+1, 1)
	require.Equal(t, []uint64{2, 2 + suspensionTerms + 1}, w.membershipTerms(relayID(0)))
}

func TestConvictionLastsUntilReadmission(t *testing.T) {
	w := newWorld(t, setup{attacks: attackByFirstRelay("hoard")})
	requireBarred := func(why string) {
		t.Helper()
		for i, r := range w.reports {
			require.Equal(t, []protocols.NodeID{relayID(0)}, r.Barred, "%s: agent %d", why, i)
			require.Len(t, r.Members, 7, why)
		}
	}
	w.runTo(4, 1)
	requireBarred("at first")

	w.convictions[1], w.convictions[2] = nil, nil
	w.convictions[3][0].Encoded = w.convictions[3][0].Encoded[:100]
	w.restart(w.tier().agents...)
	w.runTo(7, 1)
	requireBarred("one agent has kept its disk")

	w.newRecord(0)
	w.runTo(7, 4)
	w.convictions[1] = nil
	w.restart(agentID(1), relayID(0))
	w.runTo(10, 1)
	requireBarred("under a new record")

	w.newRecord(2)
	w.restart(agentID(2))
	w.runTo(10, 7)
	for _, r := range w.reports {
		require.Empty(t, r.Barred)
	}
	w.runTo(11, 1)
	w.requireStandings(Member, nil)
}

// forgeNonMemberContactProof builds a false proof that a correct relay contacted a non-member. It combines one of the
// relay's requests of term 2 with a roster that omits the receiver.
func (w *world) forgeNonMemberContactProof(record uint64, ranks ...uint32) *Proof {
	m := sentMessagesOfType(w, func(m *pag.KeyRequest) bool { return m.Exchange.From == relayID(0) })[0]
	r := Roster{Record: record, Term: 2}
	r.Members = newBitmap(w.relays, func(i int) bool { return relayID(i) != m.Exchange.To })
	return &Proof{
		Verdict: pag.Verdict{
			Kind: pag.Stranger, Accused: relayID(0), Round: m.Exchange.Round, Requests: []pag.KeyRequest{*m},
		},
		Rosters: []Certified{w.certify(r, ranks...)},
	}
}

func TestSecondRosterBarsNoRelay(t *testing.T) {
	for _, tc := range []struct {
		name      string
		newRecord bool
		record    uint64
		ranks     []uint32
		want      string
	}{
		{name: "more than f faulty agents", ranks: []uint32{1, 2, 3}, want: Barred},
		{name: "no quorum", ranks: []uint32{2, 3}, want: Member},
		{name: "repeated vote", ranks: []uint32{2, 3, 3}, want: Member},
		{name: "leaked keys of an earlier record", newRecord: true, ranks: []uint32{1, 2, 3}, want: Member},
		{name: "same term of longer rounds", record: 1 << epochNumberBits, ranks: []uint32{1, 2, 3}, want: Member},
		{name: "same term of a later record", newRecord: true, record: 1, ranks: []uint32{1, 2, 3}, want: Member},
	} {
		t.Run(tc.name, func(t *testing.T) {
			w := newWorld(t, setup{})
			if w.runTo(2, 2); tc.newRecord {
				w.newRecord(0)
			}
			w.runTo(2, 4)
			p := w.forgeNonMemberContactProof(tc.record, tc.ranks...)
			w.send(3, p, p, &Proof{Verdict: p.Verdict})
			w.runTo(5, 1)
			w.requireStandings(Member, map[int]string{0: tc.want})
		})
	}
}

// Under XPaxos, two majorities of three agents may overlap only in the Byzantine agent, so a term can have two rosters.
// A proof may therefore bar a relay only if all agents signed its roster.
func TestCrossFaultBarsOnlyWithAllVotes(t *testing.T) {
	w := newWorld(t, setup{})
	w.runTo(2, 1)
	record := *w.founding
	record.Model, record.Members = uint8(protocols.CrossFault), record.Members[:3]
	tier := newTier(w.config, &record, nil)
	majority := w.forgeNonMemberContactProof(0, 1, 2)
	require.NoError(t, tier.verify(w.auth(0), majority))
	require.False(t, tier.penaltyFor(majority).barred)
	require.True(t, tier.penaltyFor(w.forgeNonMemberContactProof(0, 0, 1, 2)).barred)
}

// If a roster starts afresh, its members do not forward the updates from the previous term. That must not count as an
// offence.
func TestFreshStartIsNotAnOffence(t *testing.T) {
	w := newWorld(t, setup{})
	w.runTo(2, 1)
	second := *w.source[0].gossip.rosters.at(2)
	for _, s := range w.source {
		s.gossip.rosters = rosterHistory{}
	}
	w.runTo(3, 4)
	w.requireStandings(Member, nil)
	w.requireConvictedOnly()

	victim, tier := relayID(0), w.tier()
	report := func(round uint64) pag.Report {
		return *sentMessagesOfType(w, func(m *pag.Report) bool { return m.Node == victim && m.Round == round })[0]
	}
	ack := sentMessagesOfType(w, func(m *pag.Ack) bool { return m.Exchange.From == victim && m.Exchange.Round == 24 })[0]
	p := &Proof{
		Verdict: pag.Verdict{
			Kind: pag.Unbalanced, Accused: victim, Round: 24, Acks: []pag.Ack{*ack},
			Reports: []pag.Report{report(22), report(24)},
		},
		Rosters: []Certified{second, *w.source[0].gossip.rosters.at(3)},
	}
	receipts := sentMessagesOfType(w, func(m *pag.Receipt) bool {
		return m.Ack.Exchange.To == victim && m.Ack.Exchange.Round == 22
	})
	slices.SortFunc(receipts, func(a, b *pag.Receipt) int { return int(a.Ack.Exchange.From - b.Ack.Exchange.From) })
	for _, m := range receipts {
		p.Verdict.Receipts = append(p.Verdict.Receipts, *m)
	}
	require.NoError(t, pag.Prove(&w.config.Gossip, tier.pagEpochs(p), w.auth(0), Path, &p.Verdict), "PAG alone")
	require.ErrorContains(t, tier.verify(w.auth(0), p), "does not continue")
}

func TestFreeRiderIsBarredWithAgentDown(t *testing.T) {
	w := newWorld(t, setup{attacks: attackByFirstRelay("drop")})
	w.inject(netsim.Fault{Kind: netsim.FaultCrash}, agentID(2))
	w.runTo(4, 1)
	w.requireStandings(Member, map[int]string{0: Barred})
}

func TestVerdictShownOnlyToMonitorsReachesAgents(t *testing.T) {
	w := newWorld(t, setup{})
	w.runTo(2, 2)
	first := *sentMessagesOfType(w, func(m *pag.Report) bool { return m.Node == relayID(0) })[0]
	// The evidence needs two conflicting reports from the same relay and round. Obtain the second report from another
	// simulation, in which some of the relay's partners crash.
	other := newWorld(t, setup{})
	other.inject(netsim.Fault{Kind: netsim.FaultCrash, At: 7.5e9}, relayID(1), relayID(2), relayID(3))
	other.runTo(2, 2)
	second := *sentMessagesOfType(other, func(m *pag.Report) bool { return m.Node == relayID(0) })[0]
	w.actions[relayID(1)] = func() {
		v := &pag.Verdict{Kind: pag.TwoReports, Accused: relayID(0), Round: first.Round}
		v.Reports = []pag.Report{first, second}
		w.relay[1].gossip.env.Multicast(w.tier().relays, v)
	}
	w.runTo(4, 1)
	w.requireStandings(Member, map[int]string{0: Barred})
}

func FuzzDecodeProof(f *testing.F) {
	f.Add(encode(convictionMagic, &Proof{Rosters: make([]Certified, 1)}))
	f.Add(encode(convictionMagic, &Proof{}))
	f.Fuzz(func(t *testing.T, b []byte) {
		if p, err := decodeProof(b); err == nil {
			require.NotEmpty(t, p.Rosters)
			require.Equal(t, b, encode(convictionMagic, p))
		}
	})
}
