// SPDX-License-Identifier: Apache-2.0

package blocks

import (
	"errors"
	"slices"
	"time"

	"github.com/edgebft/edgebft/pag"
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
	judge  judge
	store  store
	state  copyOf
	coming []*assembly // ascending, above the state
	tick   uint64
	asked  uint64 // FETCHes in all
	gone   int    // nodes in a row that do not have the next block any more
	fetch  transfer
	// Where the replicas change: pieces that wait for links, and who was asked for these since the last tick.
	early    []early
	inquired []protocols.NodeID
}

// assembly is a block that is not complete, or whose turn has not come.
type assembly struct {
	*block
	have []bool
	left int
	// news is the tick in which something came, first that in which it was heard of.
	news, first uint64
}

// ahead bounds the blocks above the state that a node collects pieces of, and maxCollected their
// operations. Pieces beyond are dropped, and fetched when the state has come closer.
const (
	ahead        = 64
	maxCollected = 1 << 20
)

// quiet is after how many ticks without news a node asks for what lacks.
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
	e := &Edge{cfg: cfg, judge: judge{cfg: cfg, trail: cfg.trail()}, store: store{size: cfg.Piece, most: blocksKept}}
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
func (e *Edge) State() (protocols.Application, smr.Certificate) { return e.state.app, e.state.at }

// Start implements protocols.Node. An edge node has no log: after a restart it begins at genesis
// and gets the state from others.
func (e *Edge) Start(env protocols.Env, boot protocols.Boot) {
	e.outer, e.env = env, env.Sub(Path)
	e.state = copyOf{env: e.env, app: e.cfg.NewApplication()}
	if t := e.judge.trail; t != nil {
		e.state.prepare = func(app protocols.Application, request uint64) { e.cfg.Prepare(app, t.At(request)) }
	}
	e.gossip.Start(env.Sub(GossipPath), boot)
	round := e.cfg.Gossip.Round
	e.env.SetTimer(round+time.Duration(e.env.Rand().Int64N(int64(round))), timerTick, 0)
}

// Receive implements protocols.Node.
func (e *Edge) Receive(x *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	switch m := m.(type) {
	case *Fetch:
		e.store.onFetch(e.env, x.From, m)
	case *Piece:
		e.onAnswer(x.From, m)
	case *FetchState:
		e.onFetchState(x.From, m)
	case *State:
		e.onState(x.From, m)
	case *Read:
		e.onRead(x.From, m)
	case *epoch.Ask:
		e.store.onAsk(e.env, e.judge.trail, x.From, m)
	case *epoch.Links:
		e.onLinks(x.From, m)
	case *pag.Epoch:
		if all := e.cfg.Members; all != nil && all.Validators.Index(x.From) >= 0 && e.cfg.Validators.Index(x.From) < 0 {
			e.inquire(x.From) // it may have joined; it repeats the announcement
		}
		e.gossip.Receive(x, m, v)
	default:
		e.gossip.Receive(x, m, v)
	}
}

// Timeout implements protocols.Node.
func (e *Edge) Timeout(t protocols.Timer) {
	if t.Path == GossipPath {
		e.gossip.Timeout(t)
		return
	}
	e.env.SetTimer(e.cfg.Gossip.Round, timerTick, 0)
	e.tick++
	e.store.tick()
	e.forgetEarly()
	e.repair()
	e.petition()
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

// at returns what there is of the block that a certificate is for, nil if it is of no use
// now.
func (e *Edge) at(c *smr.Certificate) *assembly {
	i, found := slices.BinarySearchFunc(e.coming, c.Applied, func(a *assembly, end uint64) int {
		switch {
		case a.Applied < end:
			return -1
		case a.Applied > end:
			return 1
		}
		return 0
	})
	if found {
		return e.coming[i]
	}
	if c.Applied <= e.state.at.Applied || c.Applied > e.state.at.Applied+e.window()*e.cfg.Block {
		return nil
	}
	a := &assembly{block: &block{Certificate: *c, requests: make([]protocols.Request, e.cfg.Block)}, have: make([]bool, e.cfg.Block), left: int(e.cfg.Block), news: e.tick, first: e.tick}
	e.coming = slices.Insert(e.coming, i, a)
	return a
}

// window is how many blocks above the state are collected.
func (e *Edge) window() uint64 { return max(min(ahead, maxCollected/e.cfg.Block), 1) }

// onPiece takes a piece that a node sent or injected. It returns the block and where the piece
// ends in it, if the block goes on to be of use.
func (e *Edge) onPiece(from protocols.NodeID, payload, proof []byte) (a *assembly, next int) {
	c, cert, err := e.judge.piece(e.env.Auth(), payload, proof)
	if err != nil {
		if errors.Is(err, epoch.ErrLater) && len(e.early) < maxEarly {
			e.early = append(e.early, early{from, payload, proof, e.tick})
		}
		e.refuse(from, err)
		return nil, 0
	}
	if a = e.at(cert); a == nil || a.left == 0 {
		return nil, 0
	}
	for i := range c.Operations {
		if at := int(c.From) + i; !a.have[at] {
			a.have[at], a.requests[at] = true, *c.request(i)
			a.left--
			a.news = e.tick
		}
	}
	if a.left == 0 {
		e.advance()
		return nil, 0
	}
	return a, int(c.From) + len(c.Operations)
}

// suspect names a node that sent something bad.
func (e *Edge) suspect(from protocols.NodeID, err error) {
	e.env.Emit(protocols.Event{Kind: protocols.EventSuspect, Peer: from, Note: err.Error()})
}

// advance applies the blocks that are complete, in their order.
func (e *Edge) advance() {
	for len(e.coming) > 0 {
		a := e.coming[0]
		if a.left > 0 || a.Applied != e.state.at.Applied+e.cfg.Block {
			return
		}
		e.coming = slices.Delete(e.coming, 0, 1)
		if err := e.state.apply(a.block); err != nil {
			// More than F replicas lie, or the application is not deterministic. The state stays.
			e.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Index: a.Applied, Digest: a.Root, Note: err.Error()})
			return
		}
		e.reached(a.block)
	}
}

// reached says that the state is that of a certificate now.
func (e *Edge) reached(b *block) {
	if len(b.requests) > 0 {
		e.store.keep(b)
	} else {
		e.store.clear() // there would be a gap
	}
	e.gone = 0
	e.coming = slices.DeleteFunc(e.coming, func(a *assembly) bool { return a.Applied <= e.state.at.Applied })
	if e.cfg.Applied != nil {
		e.cfg.Applied(e.env.Self(), e.env.Now(), &e.state.at)
	}
}

// Bounds implements protocols.Bounded.
func (e *Edge) Bounds(dst []protocols.Bound) []protocols.Bound {
	dst = append(
		dst,
		protocols.Bound{Quantity: "blocks that are collected", Value: uint64(len(e.coming)), Max: e.window()},
		protocols.Bound{Quantity: "blocks that are kept for others", Value: uint64(len(e.store.kept)), Max: blocksKept},
		protocols.Bound{Quantity: "pieces that wait for links", Value: uint64(len(e.early)), Max: maxEarly},
		protocols.Bound{Quantity: "certificates that are known to be good", Value: uint64(len(e.judge.known)), Max: certificatesKnown},
	)
	return e.gossip.Bounds(dst)
}
