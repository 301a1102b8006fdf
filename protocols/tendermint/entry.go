// SPDX-License-Identifier: Apache-2.0

package tendermint

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
	"github.com/edgebft/edgebft/protocols/kit"
)

// Protocol registers Tendermint.
func Protocol() protocols.Entry {
	e := kit.Spec{
		Name:       "tendermint",
		Doc:        "decides heights in sequence in three signed phases, with a new proposer for each height and no view change",
		Paper:      "Buchman, Kwon, Milosevic: The latest gossip on BFT consensus, 2018",
		TimeoutDoc: "proposal timeout in the first round of a height; the vote timeouts are a third of it, and all grow with each round",
		Options: []protocols.Option{
			{Name: "pause", Kind: protocols.OptionDuration, Max: int64(time.Minute), Doc: "pause after a decision; CometBFT uses 1 s"},
			kit.LeadersOption("proposer selection: reputation does not wait for a proposer that has been silent since it missed a turn"),
		},
		Messages: messageTypes(),
		New:      newProtocol,
	}.Entry()
	e.Attacks, e.Observers = attacks(), observers
	return e
}

// valueID returns the ID of a value. It is never zero, which stands for nil. The requests must satisfy
// slots.Base.Plain.
func valueID(h protocols.Hasher, height uint64, batch []protocols.Request) protocols.Digest {
	return kit.Subject(h, kit.BatchDigest(h, batch), height)
}

func (v *Vote) signedDigest(h protocols.Hasher) protocols.Digest {
	return kit.Subject(h, v.ID, v.Height, v.Round)
}

func messages() *protocols.MessageTable { return Protocol().Messages() }

func messageTypes() []protocols.MessageType {
	type round = protocols.Round
	type digest = protocols.Digest
	vote := func(v *Vote, phase uint8) (round, digest) {
		return round{View: v.Round, Seq: v.Height, Phase: phase}, v.ID
	}
	value := func(c *Certified) (round, digest) { return round{View: c.Round, Seq: c.Height, Phase: 4}, digest{} }
	proposal := kit.WithBatch(kit.Once(kit.Message("PROPOSAL",
		func(m *Proposal) (round, digest) { return round{View: m.Round, Seq: m.Height, Phase: 1}, digest{} },
	)), func(m *Proposal) []protocols.Request { return m.Requests })
	proposal.Seal = protocols.SealSignature
	types := []protocols.MessageType{
		proposal,
		kit.Once(kit.Message("PREVOTE", func(m *Prevote) (round, digest) { return vote(&m.Vote, 2) })),
		kit.Once(kit.Message("PRECOMMIT", func(m *Precommit) (round, digest) { return vote(&m.Vote, 3) })),
		kit.Message("POLKA", func(m *Polka) (round, digest) { return value(&m.Value) }),
		kit.Message("DECISION", func(m *Decision) (round, digest) { return value(&m.Value) }),
		kit.Record[Promise]("promise record"),
	}
	return slots.Asking(types, func(m *Precommit, _ int) []protocols.Question { return slots.SlotQuestions(m.Vote.Height) })
}
