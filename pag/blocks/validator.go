// SPDX-License-Identifier: Apache-2.0

package blocks

import (
	"slices"

	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/pag/internal/announce"
	"github.com/edgebft/edgebft/pag/roster" //lint:ignore SA1019 deprecated together with this package
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Paths of the messages and timers of this package, and of the gossip.
const (
	Path       = "blocks"
	GossipPath = "gossip"
)

// Validator is a replica's agent that injects certified blocks into the gossip and submits gossip membership changes to
// the committee.
type Validator struct {
	*roster.Agent
	cfg        *Config
	index      int // index among the current validators, or -1
	gossip     *pag.Node
	follower   *follow.Follower
	env        protocols.Env
	askQuota   quota
	injections []*injection
	nextRound  uint64
	pieceCount uint64 // total number of pieces in all blocks so far

	replica   protocols.NodeID // the replica that this agent belongs to
	rootEnv   protocols.Env
	boot      protocols.Boot
	activated bool // set once the replica has joined the committee
}

// injection is a block whose pieces are being injected.
type injection struct {
	blockEndPosition uint64
	firstRound       uint64 // round of the first injection attempt
	pieces           []*Piece
	// injectorConfig lists the validators that take turns to inject the pieces.
	injectorConfig *Config
	// pieceInjected[i] is set once this validator has injected piece i or has seen it in a buffermap.
	pieceInjected []bool
	// earlierInjections caches the result of possibleEarlierInjections for each piece, computed on first use. If a
	// member's buffermap lists one of these updates, another validator has already injected the piece.
	earlierInjections [][]*pag.Update
}

// maxInjections bounds the blocks being injected. At the bound, the oldest block is left to the other validators.
const maxInjections = 256

// maxRoundSkew is the assumed maximum difference between the rounds in which two validators obtain a block.
const maxRoundSkew = 2

var (
	_ pag.Member       = (*Validator)(nil)
	_ protocols.Client = (*Validator)(nil)
)

// NewValidator returns the agent of a replica. Its id must be in protocols.Config.Readers, and it submits operations
// through client. Config.Check must have been called.
func NewValidator(cfg *Config, replica int, client protocols.Client) *Validator {
	v := &Validator{cfg: cfg, index: replica, replica: protocols.NodeID(replica), askQuota: make(quota)}
	following := follow.Config{
		Ledger: cfg.ledger(), Reader: true, Beside: v.replica, Retain: maxRetainedBytes, OnBlock: v.onBlock,
		OnEpoch: v.onEpoch,
	}
	if cfg.Protocol != nil {
		following.Machine = cfg.newMachine()
	}
	v.follower = follow.New(following)
	if replica >= cfg.N {
		v.index = -1
	}
	v.Agent = roster.NewAgent(cfg.Roster, client, v.onGossipEpoch)
	gossip, certified := *cfg.Gossip, *cfg.Gossip.Certified
	certified.Produce = v.piecesToInject
	gossip.Certified = &certified
	v.gossip = pag.New(&gossip)
	return v
}

// Gossip implements pag.Member.
func (v *Validator) Gossip() *pag.Node { return v.gossip }

// Pieces returns the total number of pieces in all blocks so far, including pieces that other validators inject.
func (v *Validator) Pieces() uint64 { return v.pieceCount }

// onGossipEpoch installs an epoch in the validator's gossip node. The committee has ordered the epoch, so no
// announcements are needed.
func (v *Validator) onGossipEpoch(e *pag.Epoch) { v.gossip.Announce(e) }

// Start implements protocols.Node.
func (v *Validator) Start(env protocols.Env, boot protocols.Boot) {
	v.rootEnv, v.env, v.boot = env, env.Sub(Path), boot
	if v.index >= 0 {
		v.activate()
	}
	v.follower.Start(env, boot)
	if v.cfg.Members != nil {
		v.pollEpochs()
	}
}

// activate starts the clerk and the gossip.
func (v *Validator) activate() {
	v.activated = true
	v.env.SetTimer(rejoinIntervalRounds*v.cfg.Gossip.Round, timerTick, 0)
	v.Agent.Start(v.rootEnv, v.boot)
	v.gossip.Start(v.rootEnv.Sub(GossipPath), v.boot)
}

// Receive implements protocols.Node.
func (v *Validator) Receive(e *protocols.Envelope, m protocols.Message, verdicts protocols.Verdicts) {
	if v.follower.Receive(e, m, verdicts); !v.activated || e.Path == follow.Path {
		return
	}
	switch m := m.(type) {
	case *smr.Block, *smr.StateChunk:
		return
	case *epoch.Ask:
		if e.Path == Path {
			v.askQuota.onAsk(v.env, v.follower.Trail(), e.From, m)
		}
	case *pag.KeyResponse:
		if verdicts.All() {
			v.markPiecesInjectedByOthers(m)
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
	case v.activated && v.index < 0:
		// This validator's replica has left the committee. The validator ignores all other timers, and keeps gossiping
		// until a gossip epoch removes it.
	case t.Path == Path && t.Kind == timerPollEpochs:
		v.pollEpochs()
	case t.Path == Path:
		if v.env.SetTimer(rejoinIntervalRounds*v.cfg.Gossip.Round, timerTick, 0); v.cfg.needsRejoin(v.gossip, v.env) {
			v.Return()
		}
	case !v.follower.HandleTimeout(t) && v.activated:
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
	x := &injection{blockEndPosition: c.Applied, firstRound: v.nextRound, pieces: b.split(v.env.Auth(), v.cfg.Piece)}
	v.pieceCount += uint64(len(x.pieces))
	if x.injectorConfig = v.injectorConfig(); x.injectorConfig.Validators.Index(v.env.Self()) < 0 {
		return
	}
	x.pieceInjected, x.earlierInjections = make([]bool, len(x.pieces)), make([][]*pag.Update, len(x.pieces))
	if len(v.injections) == maxInjections {
		v.injections = slices.Delete(v.injections, 0, 1)
	}
	v.injections = append(v.injections, x)
}

// ownAttemptIndex returns the number of validators whose turn to inject a piece comes before this validator's.
func (v *Validator) ownAttemptIndex(x *injection, piece int) int {
	c := x.injectorConfig
	return (c.Validators.Index(v.env.Self()) - c.Turn(x.blockEndPosition, piece, 0) + c.N) % c.N
}

// piecesToInject returns the pieces that this validator injects into the gossip in a round.
func (v *Validator) piecesToInject(_ protocols.NodeID, round uint64) (list []pag.Piece) {
	clear(v.askQuota)
	v.nextRound = round + 1
	v.injections = slices.DeleteFunc(v.injections, func(x *injection) bool {
		return x.firstRound+uint64((v.cfg.F+1)*v.cfg.Patience) < round
	})
	for _, x := range v.injections {
		x.firstRound = max(x.firstRound, 1) // the block may have arrived before the first round
		for i, p := range x.pieces {
			a := v.ownAttemptIndex(x, i)
			if x.pieceInjected[i] || a > v.cfg.F || round < x.firstRound+uint64(a*v.cfg.Patience) ||
				len(list) == pag.MaxUpdates {
				continue
			}
			x.pieceInjected[i], x.earlierInjections[i] = true, nil
			list = append(list, pag.Piece{Index: uint32(i), Payload: p.Payload, Proof: p.Proof})
		}
	}
	return list
}

// markPiecesInjectedByOthers marks the pieces that earlier validators have already injected, according to a target's
// buffermap.
func (v *Validator) markPiecesInjectedByOthers(m *pag.KeyResponse) {
	for _, x := range v.injections {
		for i, p := range x.pieces {
			a := v.ownAttemptIndex(x, i)
			if x.pieceInjected[i] || a == 0 || a > v.cfg.F {
				continue
			}
			if x.earlierInjections[i] == nil {
				x.earlierInjections[i] = v.possibleEarlierInjections(x, i, a, p)
			}
			x.pieceInjected[i] = slices.Contains(v.gossip.Lists(m, x.earlierInjections[i]), true)
		}
	}
}

// possibleEarlierInjections returns the gossip updates that would exist if the validators with earlier turns had
// injected a piece. The exact round of an injection is unknown, so the list has one update for each such validator and
// each plausible round.
func (v *Validator) possibleEarlierInjections(x *injection, piece, attempts int, p *Piece) (list []*pag.Update) {
	for a := range attempts {
		turn := x.firstRound + uint64(a*v.cfg.Patience)
		for round := max(turn, maxRoundSkew) - maxRoundSkew; round <= turn+maxRoundSkew; round++ {
			list = append(list, &pag.Update{
				Source:  x.injectorConfig.Validators[x.injectorConfig.Turn(x.blockEndPosition, piece, a)],
				Created: round,
				Index:   uint32(piece), Payload: p.Payload,
			})
		}
	}
	return list
}
