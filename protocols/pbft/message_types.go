// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"encoding/binary"
	"math/rand/v2"

	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Values of protocols.Round.Phase, in protocol order.
const (
	phasePrePrepare uint8 = iota + 1
	phasePrepare
	phaseCommit
	phaseCheckpoint
	phaseViewChange
	phaseAck
	phaseNewView
	phaseStatus
)

// MessageTypes returns PBFT's message and record types, for the message tables of protocols that embed it.
func MessageTypes() []protocols.MessageType {
	type wire = protocols.WireMessage
	type trace = protocols.TraceHash
	vote := func(t trace, view, seq uint64, d protocols.Digest) {
		t.U64(view)
		t.U64(seq)
		t.Digest(d)
	}
	order := func(
		tag protocols.Tag, name string, mk func() wire, round func(wire) protocols.Round, tr func(wire, trace),
		mut ...protocols.Mutation,
	) protocols.MessageType {
		return protocols.MessageType{
			Tag: tag, Name: name, Class: protocols.ClassOrder, Seal: protocols.SealMAC,
			New: mk, Round: round, Trace: tr, Mutations: mut,
		}
	}
	record := func(tag protocols.Tag, name string, mk func() wire) protocols.MessageType {
		return protocols.MessageType{Tag: tag, Name: name, Class: protocols.ClassOrder, New: mk, Record: true}
	}
	bulk := func(mt protocols.MessageType) protocols.MessageType {
		mt.Class = protocols.ClassBulk
		return mt
	}
	prePrepare := order(TagPrePrepare, "PRE-PREPARE", func() wire { return new(PrePrepare) },
		func(m wire) protocols.Round {
			p := m.(*PrePrepare)
			return protocols.Round{View: p.View, Seq: p.Seq, Phase: phasePrePrepare}
		},
		func(m wire, t trace) {
			p := m.(*PrePrepare)
			vote(t, p.View, p.Seq, p.Digest)
			t.U64(uint64(len(p.Requests)))
			for i := range p.Requests {
				protocols.TraceRequest(&p.Requests[i], t)
			}
		},
	)
	// As in the paper, the MAC covers only the header, whose digest binds the batch.
	prePrepare.Sealed = func(dst []byte, m wire) []byte {
		p := m.(*PrePrepare)
		dst = binary.BigEndian.AppendUint64(dst, p.View)
		dst = binary.BigEndian.AppendUint64(dst, p.Seq)
		return append(dst, p.Digest[:]...)
	}
	prePrepare.Parts = func(dst []protocols.Part, h protocols.Hasher, e *protocols.Envelope, m wire) []protocols.Part {
		p := m.(*PrePrepare)
		for i := range p.Requests {
			dst = append(dst, p.Requests[i].Part(h, protocols.OuterPath(e.Path)))
		}
		return dst
	}
	return withAdversaryQueries(withEquivocationChecks([]protocols.MessageType{
		probe.EchoType(),
		prePrepare,
		order(TagPrepare, "PREPARE", func() wire { return new(Prepare) },
			func(m wire) protocols.Round {
				p := m.(*Prepare)
				return protocols.Round{View: p.View, Seq: p.Seq, Phase: phasePrepare}
			},
			func(m wire, t trace) { p := m.(*Prepare); vote(t, p.View, p.Seq, p.Digest) }),
		order(TagCommit, "COMMIT", func() wire { return new(Commit) },
			func(m wire) protocols.Round {
				p := m.(*Commit)
				return protocols.Round{View: p.View, Seq: p.Seq, Phase: phaseCommit}
			},
			func(m wire, t trace) { p := m.(*Commit); vote(t, p.View, p.Seq, p.Digest) }),
		order(TagCheckpoint, "CHECKPOINT", func() wire { return new(Checkpoint) },
			func(m wire) protocols.Round {
				return protocols.Round{Seq: m.(*Checkpoint).Seq, Phase: phaseCheckpoint}
			},
			func(m wire, t trace) { c := m.(*Checkpoint); vote(t, 0, c.Seq, c.Digest) }),
		order(TagViewChange, "VIEW-CHANGE", func() wire { return new(ViewChange) },
			func(m wire) protocols.Round {
				v := m.(*ViewChange)
				return protocols.Round{View: v.View, Seq: v.Stable, Phase: phaseViewChange}
			},
			func(m wire, t trace) { traceViewChange(m.(*ViewChange), t) },
			newMutation("P and Q view", func(v *ViewChange, _ *rand.Rand) {
				later := func(list []Entry) []Entry {
					list = append([]Entry(nil), list...)
					for i := range list {
						list[i].View = v.View - 1
					}
					return list
				}
				v.Prepared, v.PrePrepared = later(v.Prepared), later(v.PrePrepared)
			}),
			newMutation("stable 0", func(v *ViewChange, _ *rand.Rand) {
				v.Stable, v.Checkpoints = 0, []CheckpointEntry{{}}
			})),
		order(TagViewChangeAck, "VIEW-CHANGE-ACK", func() wire { return new(ViewChangeAck) },
			func(m wire) protocols.Round {
				return protocols.Round{View: m.(*ViewChangeAck).View, Phase: phaseAck}
			},
			func(m wire, t trace) {
				a := m.(*ViewChangeAck)
				vote(t, a.View, uint64(uint32(a.Replica)), a.Digest)
			}),
		order(TagNewView, "NEW-VIEW", func() wire { return new(NewView) },
			func(m wire) protocols.Round {
				return protocols.Round{View: m.(*NewView).View, Phase: phaseNewView}
			},
			func(m wire, t trace) { traceNewView(m.(*NewView), t) }),
		order(TagStatus, "STATUS", func() wire { return new(Status) },
			func(m wire) protocols.Round {
				s := m.(*Status)
				return protocols.Round{View: s.View, Seq: s.Delivered, Phase: phaseStatus}
			},
			func(m wire, t trace) {
				s := m.(*Status)
				vote(t, s.View, s.Delivered, s.NewView)
				t.U64(s.Stable<<1 | uint64(boolByte(s.Active)))
				t.U64(uint64(s.Life))
				t.U64(s.Since)
			}),
		bulk(order(TagFetchBatch, "FETCH", func() wire { return new(FetchBatch) }, nil,
			func(m wire, t trace) { t.Digest(m.(*FetchBatch).Digest) })),
		bulk(order(TagBatch, "BATCH", func() wire { return new(Batch) }, nil,
			func(m wire, t trace) {
				b := m.(*Batch)
				for i := range b.Requests {
					protocols.TraceRequest(&b.Requests[i], t)
				}
			})),
		bulk(order(TagFetchViewChange, "FETCH-VIEW-CHANGE", func() wire { return new(FetchViewChange) }, nil,
			func(m wire, t trace) {
				f := m.(*FetchViewChange)
				vote(t, f.View, uint64(uint32(f.Replica)), f.Digest)
			})),
		bulk(order(TagViewChangeCopy, "VIEW-CHANGE-COPY", func() wire { return new(ViewChangeCopy) }, nil,
			func(m wire, t trace) { traceViewChange(&m.(*ViewChangeCopy).ViewChange, t) })),
		order(TagQueryStable, "QUERY-STABLE", func() wire { return new(QueryStable) }, nil,
			func(m wire, t trace) { t.U64(uint64(m.(*QueryStable).Life)) }),
		order(TagReplyStable, "REPLY-STABLE", func() wire { return new(ReplyStable) }, nil,
			func(m wire, t trace) {
				r := m.(*ReplyStable)
				t.U64(uint64(r.Life))
				t.U64(r.Reached)
			}),
		record(TagPrepared, "prepared record", func() wire { return new(PreparedRecord) }),
		record(TagCommitted, "committed record", func() wire { return new(CommittedRecord) }),
		record(TagBody, "body record", func() wire { return new(BodyRecord) }),
		record(TagCheckpointed, "checkpoint record", func() wire { return new(CheckpointRecord) }),
		record(TagStable, "stable record", func() wire { return new(StableRecord) }),
		record(TagLearner, "learner record", func() wire { return new(LearnerRecord) }),
		record(TagLife, "life record", func() wire { return new(LifeRecord) }),
		record(TagSummary, "summary record", func() wire { return new(Summary) }),
	}))
}

// newMutation returns a Mutation that applies change to a shallow copy of the message.
func newMutation[M any, P interface {
	*M
	protocols.WireMessage
}](name string, change func(P, *rand.Rand)) protocols.Mutation {
	return protocols.Mutation{Name: name, Apply: func(m protocols.WireMessage, r *rand.Rand) protocols.WireMessage {
		c := *m.(P)
		p := P(&c)
		change(p, r)
		return p
	}}
}

func randomDigest(r *rand.Rand) protocols.Digest {
	var d protocols.Digest
	for i := range d {
		d[i] = byte(r.Uint32())
	}
	return d
}

func traceEntries(t protocols.TraceHash, list []Entry) {
	t.U64(uint64(len(list)))
	for _, e := range list {
		t.U64(e.Seq)
		t.U64(e.View)
		t.Digest(e.Digest)
	}
}

func traceViewChange(v *ViewChange, t protocols.TraceHash) {
	t.U64(v.View)
	t.U64(uint64(uint32(v.Replica)))
	t.U64(uint64(v.Life))
	t.U64(v.Stable)
	t.U64(uint64(len(v.Checkpoints)))
	for _, c := range v.Checkpoints {
		t.U64(c.Seq)
		t.Digest(c.Digest)
	}
	traceEntries(t, v.Prepared)
	traceEntries(t, v.PrePrepared)
}

func traceNewView(v *NewView, t protocols.TraceHash) {
	t.U64(v.View)
	t.U64(uint64(len(v.ViewChanges)))
	for _, r := range v.ViewChanges {
		t.U64(uint64(uint32(r.Replica)))
		t.U64(uint64(r.Life))
		t.Digest(r.Digest)
	}
	t.U64(v.Stable)
	t.Digest(v.StableDigest)
	t.U64(uint64(len(v.Chosen)))
	for _, c := range v.Chosen {
		t.U64(c.Seq)
		t.Digest(c.Digest)
	}
}

// Messages returns the message table of standalone PBFT.
func Messages() *protocols.MessageTable {
	return protocols.NewMessageTable(smr.MessageTypes(), withPackedPrePrepare(MessageTypes()))
}
