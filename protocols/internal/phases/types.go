// SPDX-License-Identifier: Apache-2.0

package phases

import (
	"encoding/binary"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
	"github.com/edgebft/edgebft/protocols/kit"
)

// id returns the digest that identifies a value. It is never zero. The requests must satisfy slots.Base.Plain.
func (v *Value) id(h protocols.Hasher, slot uint64) protocols.Digest {
	batch := kit.BatchDigest(h, v.Requests)
	return h.Digest(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(slices.Concat(batch[:], v.Extra), slot), v.Round))
}

func (v *Vote) subject(h protocols.Hasher) protocols.Digest {
	return kit.Subject(h, v.ID, v.Slot, v.Round)
}

func mergeSubject(h protocols.Hasher, slot, round, prepared uint64) protocols.Digest {
	return kit.Subject(h, protocols.Digest{}, slot, round, prepared)
}

// MessageTypes returns the message types of this package. The argument is the name that the protocol gives to MERGE.
func MessageTypes(merge string) []protocols.MessageType {
	type round = protocols.Round
	type digest = protocols.Digest
	vote := func(v *Vote, phase uint8) (round, digest) {
		return round{View: v.Round, Seq: v.Slot, Phase: phase}, v.ID
	}
	commit := kit.Once(kit.Message("COMMIT", func(m *Commit) (round, digest) { return vote(&m.Vote, 3) }))
	commit.Questions = func(m protocols.WireMessage, _ int) []protocols.Question {
		return slots.SlotQuestions(m.(*Commit).Vote.Slot)
	}
	return []protocols.MessageType{
		kit.WithBatch(kit.Once(kit.Message("PRE-PREPARE", func(m *PrePrepare) (round, digest) { return round{View: m.Round, Seq: m.Slot, Phase: 1}, digest{} },
			kit.Mutation("new", func(m *PrePrepare) { m.Prepared, m.Value.Round, m.Value.Requests = 0, m.Round, nil }),
		)), func(m *PrePrepare) []protocols.Request { return m.Value.Requests }),
		kit.Once(kit.Message("PREPARE", func(m *Prepare) (round, digest) { return vote(&m.Vote, 2) })),
		commit,
		kit.Once(kit.Message(merge, func(m *Merge) (round, digest) {
			var prepared digest
			binary.BigEndian.PutUint64(prepared[:], m.Prepared)
			return round{View: m.Round, Seq: m.Slot, Phase: 4}, prepared
		})),
		kit.Message("DECISION", func(m *Decision) (round, digest) {
			return round{View: m.Certified.Round, Seq: m.Certified.Slot, Phase: 5}, digest{}
		}),
		kit.Record[Promise]("promise record"),
	}
}
