// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/protocols"
)

// falseView returns a view, signed by agent 3, that bars all relays and claims that there is no previous roster.
func (w *world) falseView(term uint64) View {
	all := newBitmap(w.relays, func(int) bool { return true })
	v, a := View{Term: term, Barred: all, Suspended: all, Signature: Signature{Rank: 3}}, w.auth(agentID(3))
	v.Signature.Value = a.Sign(tagView, v.digest(a))
	return v
}

// equivocate makes agent 3 send a false view to a subset of the agents. The subset differs from term to term.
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
		require.Equal(t, []uint64{2, 3, 4, 5, 6, 7, 8, 9, 10}, w.membershipTerms(relayID(i)))
	}
	for _, v := range sentMessagesOfType(w, func(*Vote) bool { return true }) {
		r := &v.Roster
		require.Equal(t, r.Term == 2, r.Previous.IsZero(), "term %d", r.Term)
		require.Equal(t, []byte{0}, r.Barred)
	}
}

// The proposal must yield the roster that current agents vote for, because agents of release 0.3 derive their votes
// from the proposal.
func TestProposalMatchesTheVotes(t *testing.T) {
	w := newWorld(t, setup{})
	w.runTo(2, 0)
	p := sentMessagesOfType(w, func(*Proposal) bool { return true })
	require.Len(t, p, 3, "one proposer")
	require.Equal(t, &w.source[0].gossip.rosters.at(2).Roster, w.tier().merge(w.auth(0), p[0].Views, nil))
}

func TestEveryTermHasRosterDespiteCrashedAgent(t *testing.T) {
	w := newWorld(t, setup{})
	w.runTo(2, 1)
	w.inject(netsim.Fault{Kind: netsim.FaultCrash}, agentID(3))
	w.runTo(7, 1)
	w.requireStandings(Member, nil)
	require.Equal(t, []uint64{2, 3, 4, 5, 6, 7}, w.membershipTerms(relayID(0)))
	require.Equal(t, []byte{0b0111}, w.source[0].gossip.rosters.at(7).Roster.Injectors)
}

func TestRestartedAgentDoesNotVoteAgain(t *testing.T) {
	w := newWorld(t, setup{})
	w.runTo(2, 1)
	w.restart(agentID(0)) // the agent cannot rule out that it has already voted in this term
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
		env.Send(to, w.tier().pagEpoch(&r))
		return &Pong{Sent: p.Sent, Roster: &c}
	}
	w.runTo(4, 1)
	w.requireStandings(Member, nil)
}

// A member's last rounds are not audited. A relay must not be able to exploit this regularly by leaving or falling
// silent.
func TestDeparturesDoubleTheWait(t *testing.T) {
	for name, silent := range map[string]bool{"toggles readiness": false, "never reports": true} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, setup{relays: 6})
			w.hook = func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
				if p, ok := m.(*Ping); ok && env.Self() == relayID(0) {
					return &Ping{Sent: p.Sent, Term: p.Term, Ready: silent || !w.relay[0].gossip.isRunning()}
				}
				if silent && env.Self() == relayID(0) && m.Tag() == pag.TagReport {
					return nil
				}
				return m
			}
			w.runTo(22, 1)
			require.Equal(t, []uint64{2, 4, 7, 12, 21}, w.membershipTerms(relayID(0)))
			require.Len(t, w.membershipTerms(relayID(1)), 21)
		})
	}
}

func TestRosterTrafficPerTerm(t *testing.T) {
	w := newWorld(t, setup{relays: 128})
	w.runTo(1, 0)
	w.sentMessages = nil
	w.runTo(1, 7)
	size := 0
	ofAgent := func(m protocols.WireMessage) bool { return m.Tag() >= tagPong && m.Tag() <= tagEcho }
	for _, m := range sentMessagesOfType(w, ofAgent) {
		size += len(encode("", m))
	}
	require.Len(t, selectNodes(w.tier().relays, w.relay[127].gossip.rosters.at(2).Roster.Members), 128)
	require.Less(t, size/4/128, 500, "bytes per agent and relay")
}
