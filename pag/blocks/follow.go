// SPDX-License-Identifier: Apache-2.0

package blocks

import (
	"slices"

	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Bytes of blocks that nodes retain for repair. Validators retain maxRetained. Edge nodes retain less, because a
// simulation has thousands of them: retainedPerOperation times the length of a block, within the two bounds.
const (
	minRetained, maxRetained = 256 << 10, 64 << 20
	retainedPerOperation     = 16 << 10
)

// An edge node repairs from peerSample random members, which it draws again every peerRounds rounds.
const peerSample, peerRounds = 16, 16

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

// peers is follow.Config.Peers. Validators are a fallback only after the state has stood still while all injectors had
// their turn. If no later block is known, as on an idle ledger, only about peerSample edge nodes ask them at a time.
func (e *Edge) peers(*epoch.Record) (preferred, fallback protocols.Group) {
	if members := e.gossip.Members(); e.tick >= e.nextDraw {
		e.sample, e.nextDraw = nil, e.tick+peerRounds
		e.scout = e.env.Rand().IntN(len(members)) < peerSample
		for len(e.sample) < min(peerSample, len(members)) {
			if id := members[e.env.Rand().IntN(len(members))]; !slices.Contains(e.sample, id) {
				e.sample = append(e.sample, id)
			}
		}
	}
	status := e.follower.Status()
	stalled := e.tick-e.advanced > uint64((e.cfg.F+1)*e.cfg.Patience)
	if stalled {
		e.target = status.Head
	}
	if status.Applied < e.target || stalled && e.scout {
		return e.sample, e.cfg.Validators
	}
	return e.sample, nil
}
