// SPDX-License-Identifier: Apache-2.0

package blocks

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/pag/internal/announce"
	"github.com/edgebft/edgebft/pag/roster"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Edge is a member of the gossip that follows the state of the committee. It implements
// pag.Member.
type Edge struct {
	cfg    *Config
	gossip *pag.Node
	outer  protocols.Env
	env    protocols.Env // at Path
	reads  quota
	tick   uint64 // rounds since the start

	machine  follow.Machine
	follower *follow.Follower
	advanced uint64          // the tick of the last block
	sample   protocols.Group // the members that the follower repairs from
	nextDraw uint64          // the tick at which sample and scout are drawn again
	scout    bool            // this node asks the validators for news while the state stands still
	target   uint64          // the position up to which the validators may help
}

// quiet is the number of rounds that a node waits for the gossip before it pulls a block that is known to exist.
const quiet = 3

const (
	timerTick uint32 = iota + 1
	timerMembers
)

var (
	_ pag.Member        = (*Edge)(nil)
	_ protocols.Bounded = (*Edge)(nil)
)

// NewEdge returns an edge node at genesis. Config.Check must have been called.
func NewEdge(cfg *Config) *Edge {
	e := &Edge{cfg: cfg, reads: make(quota), machine: cfg.newMachine()}
	e.follower = follow.New(follow.Config{
		Ledger: cfg.ledger(), Machine: e.machine, Peers: e.peers, OnBlock: e.onBlock, OnEpoch: e.onEpoch,
		Retain: int(min(max(cfg.Block*retainedPerOperation, minRetained), maxRetained)),
	})
	e.follower.SetPatience(quiet * cfg.Gossip.Round)
	gossip := *cfg.Gossip
	told := gossip.Deliver
	gossip.Deliver = func(node protocols.NodeID, now protocols.Time, round uint64, u *pag.Update) {
		if told != nil {
			told(node, now, round, u)
		}
		e.onPiece(u.Source, u.Payload, gossip.Certified.ProofOf(u))
	}
	e.gossip = pag.New(&gossip)
	return e
}

// Gossip implements pag.Member.
func (e *Edge) Gossip() *pag.Node { return e.gossip }

// State returns the application, for reads, and the certificate of its state. That is zero at
// genesis.
func (e *Edge) State() (protocols.Application, smr.Certificate) {
	return e.machine.Application(), e.machine.Certificate()
}

// Start implements protocols.Node. An edge node has no log: after a restart it begins at genesis
// and gets the state from others.
func (e *Edge) Start(env protocols.Env, boot protocols.Boot) {
	e.outer, e.env = env, env.Sub(Path)
	e.gossip.Start(env.Sub(GossipPath), boot)
	e.follower.Start(env, boot)
	round := e.cfg.Gossip.Round
	e.env.SetTimer(round+time.Duration(e.env.Rand().Int64N(int64(round))), timerTick, 0)
}

// Receive implements protocols.Node.
func (e *Edge) Receive(x *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	switch m := m.(type) {
	case *Read:
		e.onRead(x.From, m)
		return
	case *epoch.Ask:
		e.reads.onAsk(e.env, e.follower.Trail(), x.From, m)
		return
	case *pag.Epoch, *announce.Change, *announce.Latest:
		if all := e.cfg.Members; all != nil && all.Validators.Index(x.From) >= 0 && e.cfg.Validators.Index(x.From) < 0 {
			e.follower.Inquire(x.From) // it may have joined; it repeats the epoch's number
		}
	}
	switch x.Path {
	case follow.Path:
		e.follower.Receive(x, m, v)
	case Path: // the former repair messages
	default:
		e.gossip.Receive(x, m, v)
	}
}

// Timeout implements protocols.Node.
func (e *Edge) Timeout(t protocols.Timer) {
	switch t.Path {
	case GossipPath:
		e.gossip.Timeout(t)
	case Path:
		e.env.SetTimer(e.cfg.Gossip.Round, timerTick, 0)
		e.tick++
		clear(e.reads)
		e.petition()
	default:
		e.follower.Timeout(t)
	}
}

// asks is after how many ticks a node that is left out asks again to be let in.
const asks = 4

// petition asks the committee to let this node in again, if it was away. The answer to a wrong number is the
// present epoch.
func (e *Edge) petition() {
	if e.cfg.Roster == nil || e.tick%asks != 0 || !e.cfg.leftOut(e.gossip, e.env) {
		return
	}
	env := e.outer.Sub(GossipPath)
	p := &roster.Petition{Node: env.Self(), Epoch: e.gossip.Epoch().Number}
	p.Sign(env.Auth())
	env.Multicast(e.cfg.Validators, p)
}

// leftOut reports whether a node takes no part in the gossip, and knows of no epoch that will let it in.
func (c *Config) leftOut(g *pag.Node, env protocols.Env) bool {
	last := g.Epoch()
	begun := c.Gossip.Start.Add(time.Duration(last.First+1) * c.Gossip.Round)
	return g.Away() && (env.Clock() >= begun || !slices.Contains(last.Joined, env.Self()))
}

// onPiece passes a piece from the gossip to the follower, which verifies it.
func (e *Edge) onPiece(from protocols.NodeID, payload, proof []byte) {
	c, p, err := decodePiece(payload, proof)
	if err != nil {
		e.env.Emit(protocols.Event{Kind: protocols.EventSuspect, Peer: from, Note: err.Error()})
		return
	}
	piece := &follow.Piece{Certificate: p.Certificate, From: c.From, Proof: p.Path}
	for i := range c.Operations {
		piece.Requests = append(piece.Requests, *c.request(i))
	}
	e.follower.OfferPiece(from, piece)
}

func (e *Edge) onBlock(now protocols.Time, c *smr.Certificate, _ [][]byte) {
	if e.advanced = e.tick; e.cfg.Applied != nil {
		e.cfg.Applied(e.env.Self(), now, c)
	}
}

// Bounds implements protocols.Bounded.
func (e *Edge) Bounds(dst []protocols.Bound) []protocols.Bound {
	return e.gossip.Bounds(e.follower.Bounds(dst))
}
