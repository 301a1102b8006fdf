// SPDX-License-Identifier: Apache-2.0

package blocks

import (
	"slices"

	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/pag/internal/announce"
	"github.com/edgebft/edgebft/pag/roster"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Paths of the messages and timers of this package, and of the gossip.
const (
	Path       = "blocks"
	GossipPath = "gossip"
)

// Validator is the agent beside a replica that injects certified blocks into the gossip, and has
// the committee order who is a member.
type Validator struct {
	*roster.Agent
	cfg      *Config
	index    int // among the present validators, -1 if it is none of them
	gossip   *pag.Node
	follower *follow.Follower
	env      protocols.Env
	asks     quota
	open     []*injection
	round    uint64 // that begins next
	cut      uint64 // pieces of all blocks so far

	replica protocols.NodeID // beside it
	outer   protocols.Env
	boot    protocols.Boot
	begun   bool // its replica is a member, or was one
}

// injection is a block whose pieces are being injected.
type injection struct {
	applied uint64
	since   uint64 // the first round for it
	pieces  []*Piece
	turns   *Config // whose Validators inject them
	done    []bool  // injected here, or seen elsewhere
	// rivals are the updates that a piece would be if a validator before this one injected it,
	// made when they are looked for.
	rivals [][]*pag.Update
}

// maxOpen bounds the blocks that are being injected; at the bound the oldest is left to others.
const maxOpen = 256

// slack is how many rounds earlier or later than here others may learn of a block.
const slack = 2

var (
	_ pag.Member       = (*Validator)(nil)
	_ protocols.Client = (*Validator)(nil)
)

// NewValidator returns the agent beside a replica, which is one of protocols.Config.Readers. It
// submits operations by a client of the protocol. Config.Check must have been called.
func NewValidator(cfg *Config, replica int, client protocols.Client) *Validator {
	v := &Validator{cfg: cfg, index: replica, replica: protocols.NodeID(replica), asks: make(quota)}
	following := follow.Config{
		Ledger: cfg.ledger(), Reader: true, Beside: v.replica, Retain: maxRetained, OnBlock: v.onBlock, OnEpoch: v.onEpoch,
	}
	if cfg.Protocol != nil {
		following.Machine = cfg.newMachine()
	}
	v.follower = follow.New(following)
	if replica >= cfg.N {
		v.index = -1
	}
	v.Agent = roster.NewAgent(cfg.Roster, client, v.learned)
	gossip, certified := *cfg.Gossip, *cfg.Gossip.Certified
	certified.Produce = v.produce
	gossip.Certified = &certified
	v.gossip = pag.New(&gossip)
	return v
}

// Gossip implements pag.Member.
func (v *Validator) Gossip() *pag.Node { return v.gossip }

// Pieces returns how many there were in all blocks so far, whichever validator had to inject them.
func (v *Validator) Pieces() uint64 { return v.cut }

// learned tells the validator's own part in the gossip of an epoch, which comes from a quorum.
func (v *Validator) learned(e *pag.Epoch) { v.gossip.Announce(e) }

// Start implements protocols.Node.
func (v *Validator) Start(env protocols.Env, boot protocols.Boot) {
	v.outer, v.env, v.boot = env, env.Sub(Path), boot
	if v.index >= 0 {
		v.begin()
	}
	v.follower.Start(env, boot)
	if v.cfg.Members != nil {
		v.watchMembers()
	}
}

// begin starts the clerk and the gossip.
func (v *Validator) begin() {
	v.begun = true
	v.env.SetTimer(asks*v.cfg.Gossip.Round, timerTick, 0)
	v.Agent.Start(v.outer, v.boot)
	v.gossip.Start(v.outer.Sub(GossipPath), v.boot)
}

// Receive implements protocols.Node.
func (v *Validator) Receive(e *protocols.Envelope, m protocols.Message, verdicts protocols.Verdicts) {
	if v.follower.Receive(e, m, verdicts); !v.begun || e.Path == follow.Path {
		return
	}
	switch m := m.(type) {
	case *smr.Block, *smr.StateChunk:
		return
	case *epoch.Ask:
		if e.Path == Path {
			v.asks.onAsk(v.env, v.follower.Trail(), e.From, m)
		}
	case *pag.KeyResponse:
		if verdicts.All() {
			v.look(m)
		}
	case *pag.Verdict, *roster.Petition, *announce.Latest:
		v.Agent.Receive(e, m, verdicts)
	}
	if e.Path == GossipPath {
		v.gossip.Receive(e, m, verdicts)
	} else if e.Path != Path {
		v.Agent.Receive(e, m, verdicts)
	}
}

// Timeout implements protocols.Node.
func (v *Validator) Timeout(t protocols.Timer) {
	switch {
	case t.Path == GossipPath:
		v.gossip.Timeout(t)
	case v.begun && v.index < 0: // it has left, and answers in the gossip until an epoch of that leaves it out
	case t.Path == Path && t.Kind == timerMembers:
		v.watchMembers()
	case t.Path == Path:
		if v.env.SetTimer(asks*v.cfg.Gossip.Round, timerTick, 0); v.cfg.leftOut(v.gossip, v.env) {
			v.Return()
		}
	case !v.follower.HandleTimeout(t) && v.begun:
		v.Agent.Timeout(t)
	}
}

// onBlock prepares the injection of a block that the follower has read from the replicas.
func (v *Validator) onBlock(_ protocols.Time, c *smr.Certificate, pieces [][]byte) {
	if v.index < 0 || pieces == nil {
		return
	}
	b := &block{Certificate: *c}
	for _, encoded := range pieces {
		var p follow.Piece
		_, _ = p.UnmarshalMsg(encoded) // the follower has just encoded it
		b.requests = append(b.requests, p.Requests...)
	}
	x := &injection{applied: c.Applied, since: v.round, pieces: b.pieces(v.env.Auth(), v.cfg.Piece)}
	v.cut += uint64(len(x.pieces))
	if x.turns = v.turns(); x.turns.Validators.Index(v.env.Self()) < 0 {
		return
	}
	x.done, x.rivals = make([]bool, len(x.pieces)), make([][]*pag.Update, len(x.pieces))
	if len(v.open) == maxOpen {
		v.open = slices.Delete(v.open, 0, 1)
	}
	v.open = append(v.open, x)
}

// attempt returns how many validators have their turn before this one.
func (v *Validator) attempt(x *injection, piece int) int {
	return (x.turns.Validators.Index(v.env.Self()) - x.turns.Turn(x.applied, piece, 0) + x.turns.N) % x.turns.N
}

// produce returns what this validator injects in a round.
func (v *Validator) produce(_ protocols.NodeID, round uint64) (list []pag.Piece) {
	clear(v.asks)
	v.round = round + 1
	v.open = slices.DeleteFunc(v.open, func(x *injection) bool {
		return x.since+uint64((v.cfg.F+1)*v.cfg.Patience) < round
	})
	for _, x := range v.open {
		x.since = max(x.since, 1) // before the first round
		for i, p := range x.pieces {
			a := v.attempt(x, i)
			if x.done[i] || a > v.cfg.F || round < x.since+uint64(a*v.cfg.Patience) || len(list) == pag.MaxUpdates {
				continue
			}
			x.done[i], x.rivals[i] = true, nil
			list = append(list, pag.Piece{Index: uint32(i), Payload: p.Payload, Proof: p.Proof})
		}
	}
	return list
}

// look finds out from the buffermap of a target which pieces have spread that others had to
// inject.
func (v *Validator) look(m *pag.KeyResponse) {
	for _, x := range v.open {
		for i, p := range x.pieces {
			a := v.attempt(x, i)
			if x.done[i] || a == 0 || a > v.cfg.F {
				continue
			}
			if x.rivals[i] == nil {
				x.rivals[i] = v.rivals(x, i, a, p)
			}
			x.done[i] = slices.Contains(v.gossip.Lists(m, x.rivals[i]), true)
		}
	}
}

func (v *Validator) rivals(x *injection, piece, attempts int, p *Piece) (list []*pag.Update) {
	for a := range attempts {
		turn := x.since + uint64(a*v.cfg.Patience)
		for round := max(turn, slack) - slack; round <= turn+slack; round++ {
			list = append(list, &pag.Update{Source: x.turns.Validators[x.turns.Turn(x.applied, piece, a)], Created: round, Index: uint32(piece), Payload: p.Payload})
		}
	}
	return list
}
