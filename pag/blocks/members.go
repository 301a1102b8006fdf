// SPDX-License-Identifier: Apache-2.0

package blocks

import (
	"slices"

	"github.com/edgebft/edgebft/pag/roster"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// Members describes a committee whose replicas change (package epoch).
type Members struct {
	// Founding is the record of the first epoch, whose validators are Config.Validators.
	Founding *epoch.Record
	// Validators are the agents beside all replicas that can become members, by the numbers of these.
	Validators protocols.Group
}

// in returns the configuration in the epoch of a record.
func (c *Config) in(r *epoch.Record) *Config {
	own := *c
	own.N, own.F, own.Validators = len(r.Members), int(r.F), nil
	for _, id := range r.Group() {
		own.Validators = append(own.Validators, c.Members.Validators[id])
	}
	return &own
}

// Prepare tells the roster in an application whose clerks count in the epoch of a record. It is the epoch.Options.Prepare of the replicas.
func (c *Config) Prepare(app protocols.Application, r *epoch.Record) {
	own := c.in(r)
	roster.Seat(app, own.Validators, own.F)
}

func (e *Edge) onEpoch(r *epoch.Record, _ []epoch.Link) {
	if e.cfg.Members != nil {
		e.cfg = e.cfg.in(r)
		e.gossip.Seat(e.cfg.Validators, e.cfg.F)
	}
}

// turns returns the configuration by which validators take turns now. One that has joined has none until it is a source.
func (v *Validator) turns() *Config {
	if v.cfg.Members == nil {
		return v.cfg
	}
	own, sources := *v.cfg, v.gossip.Sources()
	own.Validators = slices.DeleteFunc(slices.Clone(own.Validators), func(id protocols.NodeID) bool { return !slices.Contains(sources, id) })
	own.N = len(own.Validators)
	return &own
}

// watchMembers asks the replica beside a validator for later links, once a round.
func (v *Validator) watchMembers() {
	v.outer.Sub(epoch.Path).Send(v.replica, v.follower.Trail().Ask())
	v.env.SetTimer(v.cfg.Gossip.Round, timerMembers, 0)
}

// onEpoch starts a validator's work when its replica has become a member, and ends it when the replica has left.
func (v *Validator) onEpoch(r *epoch.Record, _ []epoch.Link) {
	if v.cfg.Members == nil {
		return
	}
	v.cfg, v.index = v.cfg.in(r), r.Group().Index(v.replica)
	v.gossip.Seat(v.cfg.Validators, v.cfg.F)
	switch {
	case v.index < 0:
		v.open = nil
	case !v.begun:
		v.begin()
		// Its client knows the founders only, and they may be gone.
		v.Agent.Receive(&protocols.Envelope{From: v.replica, To: v.outer.Self(), Path: epoch.Path}, v.follower.Trail().Answer(new(epoch.Ask)), protocols.Verdicts{})
	}
}
