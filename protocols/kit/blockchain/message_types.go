// SPDX-License-Identifier: Apache-2.0

package blockchain

import (
	"encoding/binary"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/kit"
)

// Ref hashes the block and returns its reference. Attacks and observers need this method; a [Rule] does not.
func (b *Block) Ref(h protocols.Hasher) Ref {
	batch := kit.BatchDigest(h, b.Requests)
	header := binary.BigEndian.AppendUint64(slices.Concat(batch[:], b.Parent.ID[:]), b.Parent.View)
	return Ref{b.View, h.Digest(binary.BigEndian.AppendUint64(header, b.View))}
}

// NewVote signs a vote without logging it, for attacks and tests. A [Rule] calls [Chain.Vote] instead.
func NewVote(a protocols.Auth, kind Kind, ref Ref) *Vote {
	return &Vote{Ref: ref, Signature: a.Sign(kind.Tag(), ref.signedDigest(a)), kind: kind}
}

func (r Ref) signedDigest(h protocols.Hasher) protocols.Digest { return kit.Subject(h, r.ID, r.View) }

func (r Ref) round(phase uint8) (protocols.Round, protocols.Digest) {
	return protocols.Round{View: r.View, Phase: phase}, r.ID
}

func (b *Block) dropLastRequest() { b.Requests = b.Requests[:max(len(b.Requests)-1, 0)] }

// Phase numbers within a view. The proposal has the first phase, then each kind of vote has its own phase, and fetching
// has the last phase.
const (
	phaseProposal  = 1
	phaseFirstVote = 2
)

func (s *Spec) messageTypes() []protocols.MessageType {
	type (
		round  = protocols.Round
		digest = protocols.Digest
	)
	phaseFetch := phaseFirstVote + uint8(len(s.Votes))
	types := []protocols.MessageType{
		proposalType(),
		kit.Message("CERTIFICATE", func(m *certificate) (round, digest) { return m.Ref.round(phaseFirstVote + m.Kind) }),
		kit.Message("FETCH-CERTIFICATES",
			func(m *fetchCertificates) (round, digest) { return Ref{View: m.View}.round(phaseFetch) }),
		kit.Bulk(kit.Message("FETCH-ANCESTORS",
			func(m *fetchAncestors) (round, digest) { return m.Ref.round(phaseFetch) })),
		kit.Bulk(kit.Message("ANCESTOR",
			func(m *Block) (round, digest) { return Ref{m.View, m.Parent.ID}.round(phaseFetch) })),
		kit.Record[record]("vote record"),
	}
	for kind := range s.Votes {
		types = append(types, s.Votes[kind].messageType(Kind(kind)))
	}
	return types
}

func proposalType() protocols.MessageType {
	about := func(m *Proposal) (protocols.Round, protocols.Digest) {
		return Ref{m.Block.View, m.Block.Parent.ID}.round(phaseProposal)
	}
	mt := kit.WithBatch(kit.Once(kit.Message("PROPOSE", about)), func(m *Proposal) []protocols.Request { return m.Block.Requests })
	mt.Questions = func(m protocols.WireMessage, _ int) []protocols.Question {
		b := &m.(*Proposal).Block
		return []protocols.Question{
			{Message: &fetchAncestors{Ref: b.Parent}},
			{Message: &fetchCertificates{View: b.View}},
			kit.StatusQuestion(kit.Status{Position: b.View}),
		}
	}
	return mt
}

func (v *VoteSpec) messageType(kind Kind) protocols.MessageType {
	mt := kit.Once(kit.Message(v.Name,
		func(m *Vote) (protocols.Round, protocols.Digest) { return m.Ref.round(phaseFirstVote + uint8(kind)) }))
	mt.Tag, mt.New = kind.Tag(), func() protocols.WireMessage { return &Vote{kind: kind} }
	for _, other := range v.Excludes {
		mt.Excludes = append(mt.Excludes, other.Tag())
	}
	mt.Evidence = v.Evidence
	return mt
}
