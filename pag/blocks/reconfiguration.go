// SPDX-License-Identifier: Apache-2.0

package blocks

import (
	"slices"

	"github.com/edgebft/edgebft/pag/roster" //lint:ignore SA1019 deprecated together with this package
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// Members describes a committee whose replicas change (package epoch).
type Members struct {
	// Founding is the record of the first epoch, whose validators are Config.Validators.
	Founding *epoch.Record
	// Validators lists the agents of all replicas that can ever join the committee, indexed by replica id.
	Validators protocols.Group
}

// forEpoch returns a copy of the configuration with the committee of an epoch record.
func (c *Config) forEpoch(r *epoch.Record) *Config {
	own := *c
	own.N, own.F, own.Validators = len(r.Members), int(r.F), nil
	for _, id := range r.Group() {
		own.Validators = append(own.Validators, c.Members.Validators[id])
	}
	return &own
}

// Prepare sets the active clerks of the application's roster to the committee of an epoch record. Replicas use it as
// epoch.Options.Prepare.
func (c *Config) Prepare(app protocols.Application, r *epoch.Record) {
	own := c.forEpoch(r)
	roster.Seat(app, own.Validators, own.F)
}

func (e *Edge) onEpoch(r *epoch.Record, _ []epoch.Link) {
	if e.cfg.Members != nil {
		e.cfg = e.cfg.forEpoch(r)
		e.gossip.Seat(e.cfg.Validators, e.cfg.F)
	}
}

// injectorConfig returns a configuration whose Validators field lists the validators that currently take turns to
// inject pieces. A new validator is included only once it has become a gossip source.
func (v *Validator) injectorConfig() *Config {
	if v.cfg.Members == nil {
		return v.cfg
	}
	own, sources := *v.cfg, v.gossip.Sources()
	own.Validators = slices.DeleteFunc(slices.Clone(own.Validators), func(id protocols.NodeID) bool {
		return !slices.Contains(sources, id)
	})
	own.N = len(own.Validators)
	return &own
}

// pollEpochs asks the validator's own replica for new epoch links, once per round.
func (v *Validator) pollEpochs() {
	v.rootEnv.Sub(epoch.Path).Send(v.replica, v.follower.Trail().Ask())
	v.env.SetTimer(v.cfg.Gossip.Round, timerPollEpochs, 0)
}

// onEpoch starts a validator's work when its replica has become a member, and ends it when the replica has left.
func (v *Validator) onEpoch(r *epoch.Record, _ []epoch.Link) {
	if v.cfg.Members == nil {
		return
	}
	v.cfg, v.index = v.cfg.forEpoch(r), r.Group().Index(v.replica)
	v.gossip.Seat(v.cfg.Validators, v.cfg.F)
	switch {
	case v.index < 0:
		v.injections = nil
	case !v.activated:
		v.activate()
		// The agent's client starts with the replicas of the first epoch, which may all have left. Give it the chain of
		// reconfigurations, so that it finds the current replicas.
		v.Agent.Receive(&protocols.Envelope{From: v.replica, To: v.rootEnv.Self(), Path: epoch.Path},
			v.follower.Trail().Answer(new(epoch.Ask)), protocols.Verdicts{})
	}
}
