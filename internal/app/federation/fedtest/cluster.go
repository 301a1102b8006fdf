// SPDX-License-Identifier: Apache-2.0

// Package fedtest signs certificates and reconfigurations without running a protocol, for tests of a federation's rules.
package fedtest

import (
	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/internal/app/federation/forge"
	"github.com/edgebft/edgebft/internal/app/federation/relayer"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Cluster holds the keys of a ledger's validators in all epochs. Each epoch has four validators.
type Cluster struct {
	ring   *auth.Ring
	epochs relayer.Source // holds only the chain of epochs, not a ledger state
}

const membersPerEpoch = 4

// NewCluster returns a cluster in epoch 0. The key ring must come from auth.NewReal or auth.NewFederated. Use
// ring.App() to verify the cluster's signatures.
func NewCluster(ring *auth.Ring) *Cluster {
	c := &Cluster{ring: ring}
	c.epochs = relayer.Source{Cluster: ring.Cluster(), Founding: c.newRecord(0)}
	return c
}

func (c *Cluster) newRecord(number uint64) *epoch.Record {
	r := &epoch.Record{Epoch: number, F: 1, Model: uint8(protocols.Byzantine)}
	for i := range uint64(membersPerEpoch) {
		id := protocols.NodeID(number + i)
		public, _ := c.ring.Public(id)
		r.Members = append(r.Members, epoch.Member{ID: id, Verify: public.Verify})
	}
	return r
}

// Epoch returns the current epoch.
func (c *Cluster) Epoch() uint64 { return uint64(len(c.epochs.Links)) }

// Validators returns the current validators.
func (c *Cluster) Validators() federation.Validators { return c.epochs.Validators(c.Epoch()) }

// Reconfigure replaces the oldest validator.
func (c *Cluster) Reconfigure() {
	link := forge.Keys(c.ring.Keys).Link(c.Validators().Record.Members[1:], c.newRecord(c.Epoch()+1))
	c.epochs.Links = append(c.epochs.Links, link)
}

// Certify returns a certificate for an arbitrary root, signed by the validators of the given epoch.
func (c *Cluster) Certify(number, applied uint64, root protocols.Digest) *smr.Certificate {
	return forge.Keys(c.ring.Keys).Certify(c.newRecord(number), applied, root)
}

// State is the part of *market.State that a Cluster needs. It avoids an import of package market, whose own tests use a
// Cluster.
type State interface {
	Federation() federation.View
	Version() uint64
	Root() protocols.Digest
}

// Source returns a relayer.Source for state, with a certificate from the current epoch.
func (c *Cluster) Source(state State) *relayer.Source {
	s := c.epochs
	s.View, s.Certificate = state.Federation(), c.Certify(c.Epoch(), state.Version(), state.Root())
	return &s
}
