// SPDX-License-Identifier: Apache-2.0

package tendermint

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
)

// Protocol registers Tendermint.
func Protocol() protocols.Entry {
	e := slots.Entry("tendermint", "decides heights in sequence in three signed phases, with a new proposer for each height and no view change",
		"Buchman, Kwon, Milosevic: The latest gossip on BFT consensus, 2018")
	e.Options = slots.Options("proposal timeout in the first round of a height; the vote timeouts are a third of it, and all grow with each round",
		protocols.Option{Name: "pause", Kind: protocols.OptionDuration, Max: int64(time.Minute), Doc: "pause after a decision; CometBFT uses 1 s"},
		slots.LeadersOption("proposer selection: reputation does not wait for a proposer that has been silent since it missed a turn"))
	e.Messages, e.Attacks, e.Observers = messages, attacks(), observers
	e.NewReplica = func(c *protocols.Config) []protocols.Node {
		o := newOrderer(c)
		return []protocols.Node{o.Replica(o)}
	}
	e.Throughput = slots.RotatingThroughput()
	return e
}

// idOf returns the id of a value whose requests are slots.Plain. It is never nil.
func idOf(h protocols.Hasher, height uint64, batch []protocols.Request) protocols.Digest {
	return slots.Subject(h, slots.BatchDigest(h, batch), height)
}

func (v *Vote) subject(h protocols.Hasher) protocols.Digest {
	return slots.Subject(h, v.ID, v.Height, v.Round)
}

func messages() *protocols.MessageTable {
	type round = protocols.Round
	type digest = protocols.Digest
	vote := func(v *Vote, phase uint8) (round, digest) {
		return round{View: v.Round, Seq: v.Height, Phase: phase}, v.ID
	}
	value := func(c *Certified) (round, digest) { return round{View: c.Round, Seq: c.Height, Phase: 4}, digest{} }
	proposal := slots.Carrying(slots.Promise(slots.Type("PROPOSAL",
		func(m *Proposal) (round, digest) { return round{View: m.Round, Seq: m.Height, Phase: 1}, digest{} },
		slots.Lie("round+4", func(m *Proposal) { m.Round += 4 }),
		slots.Lie("drop request", func(m *Proposal) { m.Requests = slots.Shorter(m.Requests) }),
		slots.Lie("valid+1", func(m *Proposal) { m.Valid++ }),
		slots.Lie("new", func(m *Proposal) { m.Valid = 0 }),
	)), func(m *Proposal) []protocols.Request { return m.Requests })
	proposal.Seal = protocols.SealSignature
	table := slots.Table(
		proposal,
		slots.Promise(slots.Type("PREVOTE", func(m *Prevote) (round, digest) { return vote(&m.Vote, 2) },
			slots.Lie("round+1", func(m *Prevote) { m.Vote.Round++ }), slots.Lie("nil", func(m *Prevote) { m.Vote.ID = digest{} }))),
		slots.Promise(slots.Type("PRECOMMIT", func(m *Precommit) (round, digest) { return vote(&m.Vote, 3) },
			slots.Lie("height+2", func(m *Precommit) { m.Vote.Height += 2 }), slots.Lie("nil", func(m *Precommit) { m.Vote.ID = digest{} }))),
		slots.Type("POLKA", func(m *Polka) (round, digest) { return value(&m.Value) },
			slots.Lie("round+1", func(m *Polka) { m.Value.Round++ })),
		slots.Type("DECISION", func(m *Decision) (round, digest) { return value(&m.Value) },
			slots.Lie("height+1", func(m *Decision) { m.Value.Height++ }),
			slots.Lie("drop request", func(m *Decision) { m.Value.Requests = slots.Shorter(m.Value.Requests) })),
		slots.Record[Promise]("promise record"),
	)
	return slots.Asking(table, func(m *Precommit, _ int) []protocols.Question { return slots.SlotQuestions(m.Vote.Height) })
}
