// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/protocols"
)

// falseView is a view of agent 3 that bars all relays and denies the previous roster.
func (w *world) falseView(term uint64) View {
	all := bitmap(w.relays, func(int) bool { return true })
	v, a := View{Term: term, Barred: all, Suspended: all, Signature: Signature{Rank: 3}}, w.auth(agentID(3))
	v.Signature.Value = a.Sign(tagView, v.digest(a))
	return v
}

// equivocate makes agent 3 send a false view to some of the agents, which change with the term.
func (w *world) equivocate(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
	if v, ok := m.(*View); ok && env.Self() == agentID(3) && v.Term>>(to-agentID(0))&1 == 1 {
		other := w.falseView(v.Term)
		return &other
	}
	return m
}

func TestEveryTermHasRosterDespiteEquivocatingAgent(t *testing.T) {
	w := newWorld(t, setup{})
	w.hook = w.equivocate
	w.runTo(10, 1)
	w.requireConvictedOnly()
	for i := range w.relay {
		require.Equal(t, []uint64{2, 3, 4, 5, 6, 7, 8, 9, 10}, w.terms(relayID(i)))
	}
	for _, v := range sentOf(w, func(*Vote) bool { return true }) {
		r := &v.Roster
		require.Equal(t, r.Term == 2, r.Previous.IsZero(), "term %d", r.Term)
		require.Equal(t, []byte{0}, r.Barred)
	}
}

// An agent of release 0.3 votes for the roster that follows from the proposal.
func TestProposalMatchesTheVotes(t *testing.T) {
	w := newWorld(t, setup{})
	w.runTo(2, 0)
	p := sentOf(w, func(*Proposal) bool { return true })
	require.Len(t, p, 3, "one proposer")
	require.Equal(t, &w.source[0].gossip.rosters.at(2).Roster, w.tier().merge(w.auth(0), p[0].Views, nil))
}

func TestEveryTermHasRosterDespiteCrashedAgent(t *testing.T) {
	w := newWorld(t, setup{})
	w.runTo(2, 1)
	w.inject(netsim.Fault{Kind: netsim.FaultCrash}, agentID(3))
	w.runTo(7, 1)
	w.requireStandings(Member, nil)
	require.Equal(t, []uint64{2, 3, 4, 5, 6, 7}, w.terms(relayID(0)))
	require.Equal(t, []byte{0b0111}, w.source[0].gossip.rosters.at(7).Roster.Injectors)
}

func TestRestartedAgentDoesNotVoteAgain(t *testing.T) {
	w := newWorld(t, setup{})
	w.runTo(2, 1)
	w.restart(agentID(0)) // before a restart, its clock could have been later in this term
	w.runTo(5, 1)
	require.NotContains(t, w.votes, [3]uint64{uint64(agentID(0)), 0, 3})
	require.Contains(t, w.votes, [3]uint64{uint64(agentID(0)), 0, 4})
	w.requireStandings(Member, nil)
}

func TestRelayRejectsForgedRosters(t *testing.T) {
	w := newWorld(t, setup{})
	w.hook = func(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		p, ok := m.(*Pong)
		if !ok || env.Self() != agentID(3) {
			return m
		}
		r := Roster{Term: w.tier().termAt(env.Clock()) + 1, Members: []byte{0b11111}, Barred: []byte{0xff}}
		c := w.certify(r, [][]uint32{{3}, {3, 3, 3}, {3, 4, 5}}[to%3]...)
		env.Send(to, w.tier().epoch(&r))
		return &Pong{Sent: p.Sent, Roster: &c}
	}
	w.runTo(4, 1)
	w.requireStandings(Member, nil)
}

// A relay cannot use departures, or silence, to get unchecked rounds regularly.
func TestDeparturesDoubleTheWait(t *testing.T) {
	for name, silent := range map[string]bool{"toggles readiness": false, "never reports": true} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, setup{relays: 6})
			w.hook = func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
				if p, ok := m.(*Ping); ok && env.Self() == relayID(0) {
					return &Ping{Sent: p.Sent, Term: p.Term, Ready: silent || !w.relay[0].gossip.running()}
				}
				if silent && env.Self() == relayID(0) && m.Tag() == pag.TagReport {
					return nil
				}
				return m
			}
			w.runTo(22, 1)
			require.Equal(t, []uint64{2, 4, 7, 12, 21}, w.terms(relayID(0)))
			require.Len(t, w.terms(relayID(1)), 21)
		})
	}
}

func TestRosterTrafficPerTerm(t *testing.T) {
	w := newWorld(t, setup{relays: 128})
	w.runTo(1, 0)
	w.sent = nil
	w.runTo(1, 7)
	size := 0
	ofAgent := func(m protocols.WireMessage) bool { return m.Tag() >= tagPong && m.Tag() <= tagEcho }
	for _, m := range sentOf(w, ofAgent) {
		size += len(encode("", m))
	}
	require.Len(t, selected(w.tier().relays, w.relay[127].gossip.rosters.at(2).Roster.Members), 128)
	require.Less(t, size/4/128, 500, "bytes per agent and relay")
}
