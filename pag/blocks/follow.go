// SPDX-License-Identifier: Apache-2.0

package blocks

import (
	"slices"

	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
)

// These constants set how many bytes of recent blocks a node keeps for peers that missed them. A validator keeps
// maxRetainedBytes. Edge nodes keep less, because a simulation has thousands of them. Their limit is
// retainedBytesPerOperation times the number of operations per block, clamped to the minimum and maximum.
const (
	minRetainedBytes, maxRetainedBytes = 256 << 10, 64 << 20
	retainedBytesPerOperation          = 16 << 10
)

// An edge node pulls missed blocks from a random sample of members. These constants are the size of the sample and the
// number of rounds after which it is drawn again.
const repairPeerCount, roundsPerPeerSample = 16, 16

// ledger describes the committee to a follower.
func (c *Config) ledger() *follow.Ledger {
	block := int64(c.Block)
	declared := []protocols.Option{{Name: "block", Default: block, Min: block, Max: block}}
	options, _ := protocols.ResolveOptions(declared, nil) // a default within its range cannot fail
	l := &follow.Ledger{
		Founding: epoch.Founding(protocols.Byzantine, make([]epoch.Member, c.N), c.F, 0, nil),
		Config: func(r *epoch.Record) *protocols.Config {
			return &protocols.Config{N: len(r.Members), F: int(r.F), Options: options, NewApplication: c.NewApplication}
		},
	}
	if c.Members != nil {
		l.Founding, l.Reconfigurable = c.Members.Founding, true
	}
	if p := c.Protocol; p != nil {
		l.Window, l.Speculative = p.Outstanding, p.Finality == protocols.Speculative
	}
	return l
}

// newMachine returns the application at genesis.
func (c *Config) newMachine() follow.Machine {
	if c.Members == nil {
		return follow.NewMachine(c.NewApplication(), smr.Certificate{}, nil)
	}
	return follow.NewMachine(c.NewApplication(), smr.Certificate{}, c.Prepare)
}

// repairState selects the nodes from which an edge node pulls missed blocks.
type repairState struct {
	peers             protocols.Group // at most repairPeerCount distinct members
	pollsValidators   bool            // this node polls the validators while no blocks arrive
	resampleAtTick    uint64          // tick at which peers and pollsValidators are drawn again
	lastBlockTick     uint64          // tick at which the last block was applied
	useValidatorsUpTo uint64          // ledger position up to which the node may pull from validators
}

// drawPeers picks random members as peers, and decides whether this node polls the validators.
func (r *repairState) drawPeers(env protocols.Env, members []protocols.NodeID, tick uint64) {
	r.peers, r.resampleAtTick = nil, tick+roundsPerPeerSample
	r.pollsValidators = env.Rand().IntN(len(members)) < repairPeerCount
	for len(r.peers) < min(repairPeerCount, len(members)) {
		if id := members[env.Rand().IntN(len(members))]; !slices.Contains(r.peers, id) {
			r.peers = append(r.peers, id)
		}
	}
}

// repairPeers implements follow.Config.Peers. An edge node prefers to pull missed blocks from other members. It falls
// back to the validators once it has been stalled for as long as all F+1 injection attempts take. A stall without any
// sign of a newer block may just mean an idle ledger, so in that case only about repairPeerCount edge nodes poll the
// validators at a time.
func (e *Edge) repairPeers(*epoch.Record) (preferred, fallback protocols.Group) {
	r := &e.repair
	if e.tick >= r.resampleAtTick {
		r.drawPeers(e.env, e.gossip.Members(), e.tick)
	}
	status := e.follower.Status()
	stalled := e.tick-r.lastBlockTick > uint64((e.cfg.F+1)*e.cfg.Patience)
	if stalled {
		r.useValidatorsUpTo = status.Head
	}
	if status.Applied < r.useValidatorsUpTo || stalled && r.pollsValidators {
		return r.peers, e.cfg.Validators
	}
	return r.peers, nil
}
