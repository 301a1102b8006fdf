// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
	"github.com/edgebft/edgebft/test/cluster"
	"github.com/edgebft/edgebft/xpaxos"
)

// isFaulty reports whether a node is one of the last f agents.
func (w *world) isFaulty(id protocols.NodeID) bool {
	rank := int(id - agentID(0))
	return rank >= len(w.source)-int(w.founding.F) && rank < len(w.source)
}

// withholdRosterCertificates makes the faulty agents try to be the only holders of a certified roster. They send
// nothing to agent 0, withhold their votes, and send no rosters to the relays. They reveal a roster to the other agents
// only once its term has begun.
func (w *world) withholdRosterCertificates() cluster.Hook {
	return func(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if !w.isFaulty(env.Self()) || w.isFaulty(to) {
			return m
		}
		if p, ok := m.(*Pong); ok {
			g := &w.source[env.Self()-agentID(0)].gossip
			if c := g.rosters.at(g.term()); c != nil && to == relayID(0) {
				env.Multicast(g.tier.agents, c)
			}
			return &Pong{Sent: p.Sent, Clock: p.Clock}
		}
		if m.Tag() == tagVote || to == agentID(0) {
			return nil
		}
		return m
	}
}

// sendErratically makes the faulty agents drop a third of all messages, and delay another third by up to four rounds.
func (w *world) sendErratically() cluster.Hook {
	type delayed struct {
		from, to protocols.NodeID
		due      protocols.Time
		message  protocols.WireMessage
	}
	var held []delayed
	r := rand.New(rand.NewPCG(w.seed, 2))
	return func(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if !w.isFaulty(env.Self()) || env.Path() != Path {
			return m
		}
		held = slices.DeleteFunc(held, func(d delayed) bool {
			due := d.from == env.Self() && d.due <= env.Now()
			if due {
				env.Send(d.to, d.message)
			}
			return due
		})
		switch r.IntN(3) {
		case 0:
			return m
		case 1:
			held = append(held, delayed{env.Self(), to, env.Now().Add(time.Duration(r.Int64N(int64(4 * w.round)))), m})
		}
		return nil
	}
}

func TestEveryTermHasRosterDespiteLateOrSelectiveAgents(t *testing.T) {
	for name, attack := range map[string]func(*world) cluster.Hook{
		"hidden roster": (*world).withholdRosterCertificates, "erratic": (*world).sendErratically,
	} {
		for _, s := range []setup{
			{protocol: pbft.Protocol, faults: 1},
			{protocol: xpaxos.Protocol, faults: 1},
			{protocol: pbft.Protocol, faults: 2},
			{protocol: xpaxos.Protocol, faults: 2},
		} {
			t.Run(fmt.Sprintf("%s/%s/f=%d", name, s.protocol().Name, s.faults), func(t *testing.T) {
				s.relays, s.maxRound = 6, longestRound
				w := newWorld(t, s)
				w.hook = attack(w)
				require.Equal(t, 100, w.minMemberPercent(2, 2+max(testenv.Size(7, 14), *seeds)))
				w.requireConvictedOnly()
			})
		}
	}
}
