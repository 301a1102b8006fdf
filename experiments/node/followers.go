// SPDX-License-Identifier: Apache-2.0

package node

import (
	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/internal/follow/enrol"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// Followers returns the relays and the revoked leaves in the epoch of a record.
func (c *Cluster) Followers(r *epoch.Record) enrol.Set {
	founding := enrol.Set{Round: c.RelayRound.Std()}
	for slot, x := range c.Relays {
		founding.Relays = append(founding.Relays, enrol.Relay{
			Slot: slot, Address: x.Address,
			TLS: protocols.Digest(x.TLS), Verify: protocols.Digest(x.Verify), Agree: protocols.Digest(x.Agree),
		})
	}
	return enrol.At(founding, r)
}

// Following describes the cluster to a follower.
func (x *System) Following() *follow.Ledger {
	c := x.cluster
	return &follow.Ledger{
		Founding: c.Founding(), Config: x.configAt, Window: x.Entry.Outstanding,
		Speculative: x.Entry.Finality == protocols.Speculative, Reconfigurable: Changing(c.scenario.Entry()),
	}
}

// configAt returns the configuration of a client in the epoch of a record.
func (x *System) configAt(r *epoch.Record) *protocols.Config {
	cfg := x.Config(protocols.FirstClient, x.cluster.scenario)
	cfg.N, cfg.F, cfg.Replicas = len(r.Members), int(r.F), protocols.Replicas(len(r.Members))
	cfg.Options = x.cluster.optionsAt(r)
	newApplication := x.applicationAt(r)
	if newApplication == nil {
		newApplication = x.Load.NewApplication
	}
	cfg.NewApplication = func() protocols.Application {
		app := newApplication()
		x.prepare(app, r)
		return app
	}
	return cfg
}
