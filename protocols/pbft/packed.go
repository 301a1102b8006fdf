// SPDX-License-Identifier: Apache-2.0

package pbft

//go:generate go tool -modfile=../../tools/go.mod msgp -file=packed.go -o=packed_gen.go -tests=false -io=false -unexported
//go:generate go run github.com/edgebft/edgebft/internal/base/canonical/strictgen packed_gen.go

//msgp:tuple packedPrePrepare
//msgp:limit arrays:65536 maps:0
//msgp:replace protocols.Digest with:[32]byte

import (
	"slices"

	"github.com/edgebft/edgebft/internal/consensus/edge"
	"github.com/edgebft/edgebft/protocols"
)

const tagPackedPrePrepare protocols.Tag = 0x020f

// packedPrePrepare is one backup's copy of PRE-PREPARE under the option edge. An unsigned request carries only the MAC
// for that backup.
type packedPrePrepare struct {
	View, Seq uint64
	Digest    protocols.Digest
	Requests  edge.Requests
}

// Tag implements protocols.Message.
func (*packedPrePrepare) Tag() protocols.Tag { return tagPackedPrePrepare }

// Brings implements protocols.Bringer.
func (m *packedPrePrepare) Brings(dst []protocols.RequestKey) []protocols.RequestKey {
	return protocols.AppendKeys(dst, m.Requests)
}

// Unpack implements edge.Packed.
func (m *packedPrePrepare) Unpack() protocols.WireMessage {
	return &PrePrepare{m.View, m.Seq, m.Digest, m.Requests}
}

// withPackedPrePrepare appends the type of packedPrePrepare.
func withPackedPrePrepare(types []protocols.MessageType) []protocols.MessageType {
	type wire = protocols.WireMessage
	t := edge.Variant(types, func() wire { return new(packedPrePrepare) })
	parts := t.Parts
	t.Parts = func(dst []protocols.Part, h protocols.Hasher, e *protocols.Envelope, m wire) []protocols.Part {
		all := parts(dst, h, e, m)
		for i := len(dst); i < len(all); i++ {
			if all[i].Kind == protocols.PartMAC {
				all[i].Size = 1
			}
		}
		return all
	}
	return append(types, t)
}

// proposalFor returns the message that carries a proposal to one backup.
func (o *Orderer) proposalFor(to protocols.NodeID, m *PrePrepare) protocols.WireMessage {
	if !o.cfg.edge {
		return m
	}
	batch := slices.Clone(m.Requests)
	for i := range batch {
		if r := &batch[i]; !r.Signed && len(r.Auth) == o.cfg.N*protocols.MACSize {
			r.Auth = r.Auth[int(to)*protocols.MACSize:][:protocols.MACSize:protocols.MACSize]
		}
	}
	return &packedPrePrepare{m.View, m.Seq, m.Digest, batch}
}

// multicastProposal sends a proposal to all backups.
func (o *Orderer) multicastProposal(m *PrePrepare) {
	if !o.cfg.edge {
		o.env.Multicast(o.cfg.Replicas, m)
		return
	}
	for _, to := range o.cfg.Replicas {
		if to != o.cfg.Self {
			o.env.Send(to, o.proposalFor(to, m))
		}
	}
}
