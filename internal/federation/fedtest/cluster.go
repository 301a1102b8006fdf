// SPDX-License-Identifier: Apache-2.0

// Package fedtest signs certificates and reconfigurations without running a protocol, for tests of a federation's rules.
package fedtest

import (
	"encoding/binary"
	"fmt"

	"github.com/edgebft/edgebft/internal/federation"
	"github.com/edgebft/edgebft/internal/federation/relay"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Cluster holds the keys of all validators that a ledger ever has. Each epoch has four.
type Cluster struct {
	ring   *auth.Ring
	epochs relay.Source // without a state
}

const members = 4

// NewCluster returns a cluster in epoch 0. The ring must be real or federated, and its App verifies the signatures.
func NewCluster(ring *auth.Ring) *Cluster {
	c := &Cluster{ring: ring}
	c.epochs = relay.Source{Cluster: ring.Cluster(), Founding: c.record(0)}
	return c
}

func (c *Cluster) record(number uint64) *epoch.Record {
	r := &epoch.Record{Epoch: number, F: 1, Model: uint8(protocols.Byzantine)}
	for i := range uint64(members) {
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
	link := epoch.Link{Record: *c.record(c.Epoch() + 1)}
	for _, m := range c.Validators().Record.Members[1:] {
		a := auth.New(c.ring.Keys(m.ID), epoch.Path, nil)
		next := link.Record.Digest(a)
		b := binary.BigEndian.AppendUint64([]byte("edgebft/epoch/handover/v1"), c.Epoch())
		b = append(append(binary.BigEndian.AppendUint64(b, link.Applied), link.State[:]...), next[:]...)
		link.Signers = append(link.Signers, m.ID)
		link.Signatures = append(link.Signatures, a.Sign(epoch.TagHandover, a.Digest(b)))
	}
	c.epochs.Links = append(c.epochs.Links, link)
}

// Certify returns a certificate of any epoch for any root.
func (c *Cluster) Certify(number, applied uint64, root protocols.Digest) *smr.Certificate {
	certificate, path := &smr.Certificate{Epoch: number, Applied: applied, Root: root}, ""
	if number > 0 {
		path = fmt.Sprint("e", number)
	}
	for rank := range protocols.NodeID(2) {
		a := auth.New(c.ring.Keys(protocols.NodeID(number)+rank), path, nil)
		certificate.Signers = append(certificate.Signers, rank)
		certificate.Signatures = append(certificate.Signatures, a.Sign(smr.TagCertify, certificate.Digest(a)))
	}
	return certificate
}

// State is a *market.State. This package does not import it, so that the marketplace's own tests can use a Cluster.
type State interface {
	Federation() federation.View
	Version() uint64
	Root() protocols.Digest
}

// Source certifies a state in the current epoch.
func (c *Cluster) Source(state State) *relay.Source {
	s := c.epochs
	s.View, s.Certificate = state.Federation(), c.Certify(c.Epoch(), state.Version(), state.Root())
	return &s
}
