// SPDX-License-Identifier: Apache-2.0

package hotstuff

import (
	"encoding/binary"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
	"github.com/edgebft/edgebft/protocols/kit"
)

// id returns the digest that the leader signs for the block, given the digest of the block's batch. With round-robin
// leaders, the result is also the block's ID; see rules.blockIDWithCredit.
func (b *Block) id(h protocols.Hasher, batch protocols.Digest) protocols.Digest {
	head := slices.Concat(b.Parent[:], b.Justify.ID[:], batch[:])
	for _, n := range [...]uint64{b.View, b.Height, b.Justify.View} {
		head = binary.BigEndian.AppendUint64(head, n)
	}
	return h.Digest(head)
}

// subject returns the digest that a vote for the block signs.
func (r Ref) subject(h protocols.Hasher) protocols.Digest { return kit.Subject(h, r.ID, r.View) }

// timeoutSubject returns the digest that a TIMEOUT signs. It covers the view of the sender's highest QC, so that a
// leader cannot claim a lower view for that sender.
func timeoutSubject(h protocols.Hasher, view, high uint64) protocols.Digest {
	return kit.Subject(h, protocols.Digest{}, view, high)
}

// parts lists the signatures that the host verifies on receipt: the leader's signature and the votes. Aggregate
// signatures are verified by the handler instead.
func (m *Propose) parts(dst []protocols.Part, h protocols.Hasher, path string) []protocols.Part {
	dst = append(dst, slots.Part(path, TagPropose, m.Leader, m.Block.id(h, kit.BatchDigest(h, m.Block.Requests)), m.Signature))
	return m.Votes.AppendParts(dst, path, TagVote, m.Block.Justify.subject(h))
}

// Phases of a view.
const (
	phasePropose uint8 = iota + 1
	phaseVote
	phaseTimeout
	phaseRepair
)

// messageTypes declares the messages. Only Jolteon's safety depends on the content of TIMEOUT.
func (k kind) messageTypes() []protocols.MessageType {
	type round = protocols.Round
	type digest = protocols.Digest
	about := func(m *Propose) (round, digest) {
		return round{View: m.Block.View, Phase: phasePropose}, m.Block.Parent
	}
	propose := kit.WithBatch(kit.Once(kit.Message("PROPOSE", about)), func(m *Propose) []protocols.Request { return m.Block.Requests })
	propose.Parts = func(dst []protocols.Part, h protocols.Hasher, e *protocols.Envelope, m protocols.WireMessage) []protocols.Part {
		return m.(*Propose).parts(dst, h, e.Path)
	}
	forward := kit.WithBatch(kit.Message("FORWARD", func(m *Forward) (round, digest) { return about(&m.Propose) }), func(m *Forward) []protocols.Request { return m.Propose.Block.Requests })
	forward.Parts = func(dst []protocols.Part, h protocols.Hasher, e *protocols.Envelope, m protocols.WireMessage) []protocols.Part {
		return m.(*Forward).Propose.parts(dst, h, e.Path)
	}
	// The message's MAC only needs to authenticate the sender, because the signatures inside cover the content.
	propose.Sealed = func(dst []byte, m protocols.WireMessage) []byte {
		return binary.BigEndian.AppendUint64(dst, m.(*Propose).Block.View)
	}
	forward.Sealed = func(dst []byte, m protocols.WireMessage) []byte { return propose.Sealed(dst, &m.(*Forward).Propose) }

	timeout := kit.Message("TIMEOUT", func(m *Timeout) (round, digest) {
		var high digest
		binary.BigEndian.PutUint64(high[:], m.High)
		return round{View: m.View, Phase: phaseTimeout}, high
	})
	// In Kauri, clients send only to the root. A proposal's requests are thus new to the other replicas, so their hosts
	// verify the requests on receipt.
	if k == kauriTree {
		propose, forward = slots.Admitting(propose), slots.Admitting(forward)
	}
	if k == twoChain {
		timeout = kit.Once(timeout)
	}
	credited := kit.Bulk(kit.Message("CREDITED-BLOCKS", func(m *CreditedBlocks) (round, digest) {
		return round{Seq: uint64(len(m.Blocks.Blocks)), Phase: phaseRepair}, digest{}
	}))
	credited.Since = 2
	types := []protocols.MessageType{
		propose, exposeToObservers(forward), exposeToObservers(timeout),
		kit.Once(kit.Message("VOTE", func(m *Vote) (round, digest) { return round{View: m.Block.View, Phase: phaseVote}, m.Block.ID })),
		exposeToObservers(kit.Message("AGGREGATE", func(m *Aggregate) (round, digest) { return round{View: m.Block.View, Phase: phaseVote}, m.Block.ID })),
		kit.Message("ADOPT", func(m *Adopt) (round, digest) { return round{Seq: m.Turn, Phase: phaseRepair}, digest{} }),
		exposeToObservers(kit.Message("SYNC", func(m *Sync) (round, digest) {
			return round{View: m.QC.Block.View, Seq: m.TC.View, Phase: phaseRepair}, m.QC.Block.ID
		})),
		kit.Bulk(kit.Message("FETCH", func(m *Fetch) (round, digest) { return round{Seq: m.Above, Phase: phaseRepair}, m.ID })),
		kit.Bulk(kit.Message("BLOCKS", func(m *Blocks) (round, digest) {
			return round{Seq: uint64(len(m.Blocks)), Phase: phaseRepair}, digest{}
		})),
		credited,
		kit.Record[Block]("committed block"), kit.Record[Promise]("promise record"),
		kit.Record[CreditedBlock]("credited block"), kit.Record[CreditedPromise]("credited promise record"),
	}
	return slots.Asking(types, func(m *Propose, _ int) []protocols.Question {
		return []protocols.Question{{Message: &Fetch{ID: m.Block.Parent}}, {Message: &slots.Status{}}}
	})
}
