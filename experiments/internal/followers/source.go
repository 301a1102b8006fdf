// SPDX-License-Identifier: Apache-2.0

package followers

import (
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/experiments/internal/roles"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/internal/follow/enrol"
	"github.com/edgebft/edgebft/internal/follow/relay"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
)

// sourceState is the state of a source agent that is kept across restarts.
type sourceState struct {
	savedConvictions [][]byte     // the conviction on disk for each relay, or nil
	links            []epoch.Link // the epoch chain up to the replica's current epoch
	blockPiecesRead  uint64
	height           uint64
}

// sourceNode creates a source agent in Start, when the boot kind is known.
type sourceNode struct {
	*relay.Source
	group   *Group
	replica protocols.NodeID
}

// NewSource returns the next incarnation of a replica's source agent.
func (g *Group) NewSource(replica protocols.NodeID) protocols.Node {
	return &sourceNode{group: g, replica: replica}
}

// SourceHeight returns the height of the last block that a replica's source agent has read.
func (g *Group) SourceHeight(replica protocols.NodeID) uint64 { return g.sources[replica].height }

// Pieces returns the largest number of block pieces that a source agent has read.
func (g *Group) Pieces() (n uint64) {
	for i := range g.sources {
		n = max(n, g.sources[i].blockPiecesRead)
	}
	return n
}

// onEpoch is called when a replica enters an epoch. Like the daemon, it gives the replica's source agent the epoch
// chain up to that epoch.
func (g *Group) onEpoch(replica protocols.NodeID, number uint64) {
	g.sources[replica].links = slices.Clip(g.config.Links()[:number])
}

func (n *sourceNode) Start(env protocols.Env, boot protocols.Boot) {
	g, state := n.group, &n.group.sources[n.replica]
	if boot.Kind != protocols.Recovered || state.savedConvictions == nil {
		state.savedConvictions = make([][]byte, len(g.relays))
	}
	c := follow.Config{
		Ledger: g.ledger, Known: func() []epoch.Link { return state.links },
		OnBlock: func(_ protocols.Time, c *smr.Certificate, pieces [][]byte) {
			state.blockPiecesRead, state.height = state.blockPiecesRead+uint64(len(pieces)), c.Applied
		},
	}
	if g.gossip.Way == scenario.WayUnicast {
		c.MaxPeers = len(g.members)
	}
	correct := !g.config.Byzantine(enrol.AgentID(n.replica))
	n.Source = roles.NewSource(g.gossip, n.replica, c, relay.SourceHooks{
		Saved: slices.DeleteFunc(slices.Clone(state.savedConvictions), func(b []byte) bool { return b == nil }),
		OnConviction: func(c relay.Conviction) {
			if i := g.relays.Index(c.Verdict.Accused); i >= 0 {
				state.savedConvictions[i] = c.Encoded
			}
			if correct {
				g.onConviction(c)
			}
		},
		OnRoster: func(r relay.Report) {
			if correct {
				g.onRoster(env.Now(), r)
			}
		},
	})
	n.Source.Start(env, boot)
}

func (g *Group) onConviction(c relay.Conviction) {
	if !slices.ContainsFunc(g.Convictions, func(known relay.Conviction) bool {
		return known.Verdict.Accused == c.Verdict.Accused && known.Verdict.Kind == c.Verdict.Kind
	}) {
		g.Convictions = append(g.Convictions, c)
	}
}

func (g *Group) onRoster(now protocols.Time, r relay.Report) {
	g.roundLength = r.Round
	if n := len(g.Rosters); n == 0 || g.Rosters[n-1].Term < r.Term {
		g.Rosters = append(g.Rosters, r)
	}
	for _, id := range r.Barred {
		g.recordViolation(invariantAccountability, now, id, fmt.Sprintf("a correct relay is barred in term %d", r.Term))
	}
}
