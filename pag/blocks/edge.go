// SPDX-License-Identifier: Apache-2.0

package blocks

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/pag/internal/announce"
	"github.com/edgebft/edgebft/pag/roster" //lint:ignore SA1019 deprecated together with this package
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Edge is a member of the gossip that follows the state of the committee. It implements
// pag.Member.
type Edge struct {
	cfg       *Config
	gossip    *pag.Node
	rootEnv   protocols.Env
	env       protocols.Env // scoped to Path
	readQuota quota
	tick      uint64 // rounds since the start

	machine  follow.Machine
	follower *follow.Follower
	repair   repairState
}

// pullDelayRounds is the number of rounds that a node waits for the gossip before it pulls a block that is known to
// exist.
const pullDelayRounds = 3

const (
	timerTick uint32 = iota + 1
	timerPollEpochs
)

var (
	_ pag.Member        = (*Edge)(nil)
	_ protocols.Bounded = (*Edge)(nil)
)

// NewEdge returns an edge node at genesis. Config.Check must have been called.
func NewEdge(cfg *Config) *Edge {
	e := &Edge{cfg: cfg, readQuota: make(quota), machine: cfg.newMachine()}
	e.follower = follow.New(follow.Config{
		Ledger: cfg.ledger(), Machine: e.machine, Peers: e.repairPeers, OnBlock: e.onBlock, OnEpoch: e.onEpoch,
		Retain: int(min(max(cfg.Block*retainedBytesPerOperation, minRetainedBytes), maxRetainedBytes)),
	})
	e.follower.SetPatience(pullDelayRounds * cfg.Gossip.Round)
	gossip := *cfg.Gossip
	deliver := gossip.Deliver
	gossip.Deliver = func(node protocols.NodeID, now protocols.Time, round uint64, u *pag.Update) {
		if deliver != nil {
			deliver(node, now, round, u)
		}
		e.onPiece(u.Source, u.Payload, gossip.Certified.ProofOf(u))
	}
	e.gossip = pag.New(&gossip)
	return e
}

// Gossip implements pag.Member.
func (e *Edge) Gossip() *pag.Node { return e.gossip }

// State returns the application, for reads, and the certificate of its state. The certificate is zero at genesis.
func (e *Edge) State() (protocols.Application, smr.Certificate) {
	return e.machine.Application(), e.machine.Certificate()
}

// Start implements protocols.Node. An edge node has no log: after a restart it begins at genesis
// and gets the state from others.
func (e *Edge) Start(env protocols.Env, boot protocols.Boot) {
	e.rootEnv, e.env = env, env.Sub(Path)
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
		e.readQuota.onAsk(e.env, e.follower.Trail(), x.From, m)
		return
	case *pag.Epoch, *announce.Change, *announce.Latest:
		if all := e.cfg.Members; all != nil && all.Validators.Index(x.From) >= 0 && e.cfg.Validators.Index(x.From) < 0 {
			// The sender may have just joined the committee, so ask it for proof of the reconfiguration. It will repeat
			// its announcement, which this node can accept then.
			e.follower.Inquire(x.From)
		}
	}
	switch x.Path {
	case follow.Path:
		e.follower.Receive(x, m, v)
	case Path: // obsolete FETCH, PIECE, FETCH-STATE and STATE messages are ignored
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
		clear(e.readQuota)
		e.requestRejoin()
	default:
		e.follower.Timeout(t)
	}
}

// rejoinIntervalRounds is the number of rounds between an inactive node's requests to rejoin.
const rejoinIntervalRounds = 4

// requestRejoin sends PETITION to the committee if this node is inactive. If the petition names an outdated epoch, the
// validators reply with the current one.
func (e *Edge) requestRejoin() {
	if e.cfg.Roster == nil || e.tick%rejoinIntervalRounds != 0 || !e.cfg.needsRejoin(e.gossip, e.env) {
		return
	}
	env := e.rootEnv.Sub(GossipPath)
	p := &roster.Petition{Node: env.Self(), Epoch: e.gossip.Epoch().Number}
	p.Sign(env.Auth())
	env.Multicast(e.cfg.Validators, p)
}

// needsRejoin reports whether a node is inactive and no announced epoch will readmit it.
func (c *Config) needsRejoin(g *pag.Node, env protocols.Env) bool {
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
	if e.repair.lastBlockTick = e.tick; e.cfg.Applied != nil {
		e.cfg.Applied(e.env.Self(), now, c)
	}
}

// Bounds implements protocols.Bounded.
func (e *Edge) Bounds(dst []protocols.Bound) []protocols.Bound {
	return e.gossip.Bounds(e.follower.Bounds(dst))
}
