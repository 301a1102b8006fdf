// SPDX-License-Identifier: Apache-2.0

package bullshark

import (
	"encoding/binary"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
	"github.com/edgebft/edgebft/protocols/kit"
)

// maxBatchesPerHeader is the maximum number of batches in a header.
const maxBatchesPerHeader = 8

// Protocol registers Bullshark.
func Protocol() protocols.Entry {
	e := kit.Spec{
		Name:       "bullshark",
		Doc:        "all replicas disseminate requests in parallel and certify them in a DAG, from which the order is derived without further messages",
		Paper:      "Spiegelman, Giridharan, Sonnino, Kokoris-Kogias: Bullshark: DAG BFT Protocols Made Practical, CCS 2022",
		TimeoutDoc: "timeout for an anchor and for the links to it; doubles while no anchor commits",
		Options: []protocols.Option{
			{Name: "batches", Kind: protocols.OptionInt, Default: 4, Min: 1, Max: maxBatchesPerHeader, Tune: []int64{1, 4, 8}, Doc: "batches per header"},
			{Name: "linger", Kind: protocols.OptionDuration, Default: int64(50 * time.Millisecond), Min: 1000, Max: int64(time.Hour), Tune: []int64{2e6, 10e6, 50e6, 200e6}, Doc: "how long a replica that could advance to the next round waits for headers with requests to be certified"},
			{Name: "depth", Kind: protocols.OptionInt, Default: 50, Min: 2, Max: 1000, Doc: "rounds below an anchor whose headers are delivered with it"},
			kit.LeadersOption("leader selection: reputation does not wait for the anchor of an author that has been silent since it missed a turn"),
		},
		Messages: messageTypes(),
		New:      newProtocol,
	}.Entry()
	e.Attacks, e.Observers = attacks(), observers
	e.NewClient = slots.NewHomedClient
	return e
}

// id returns the digest that an ACK signs.
func (m *Header) id(h protocols.Hasher) protocols.Digest {
	b, _ := m.MarshalMsg(make([]byte, 0, m.Msgsize())) // generated codecs do not fail
	return h.Digest(b)
}

func (m *Header) roundAndDigest(phase uint8) (protocols.Round, protocols.Digest) {
	var parents protocols.Digest
	copy(parents[:], m.Parents)
	return protocols.Round{View: m.Round, Seq: uint64(uint32(m.Author)), Phase: phase}, parents
}

func messages() *protocols.MessageTable { return Protocol().Messages() }

func messageTypes() []protocols.MessageType {
	type round = protocols.Round
	type digest = protocols.Digest
	header := kit.Once(kit.Message("HEADER", func(m *Header) (round, digest) { return m.roundAndDigest(1) },
		kit.Mutation("weak link", func(m *Header) { m.Late = []Link{{m.Round - 2, m.Author}} }),
		kit.Mutation("first parents", func(m *Header) { m.Parents = []byte{0x07} }),
		kit.Mutation("last parents", func(m *Header) { m.Parents = []byte{0x0e} }),
		kit.Mutation("few parents", func(m *Header) { m.Parents = []byte{0x01} })))
	trace := header.Trace
	header.Seal, header.Trace = protocols.SealSignature, func(m protocols.WireMessage, t protocols.TraceHash) {
		trace(m, t)
		for _, d := range m.(*Header).Batches {
			t.Digest(d)
		}
	}
	cert := kit.Message("CERT", func(m *Cert) (round, digest) { return m.Header.roundAndDigest(3) })
	cert.Parts = func(dst []protocols.Part, h protocols.Hasher, e *protocols.Envelope, m protocols.WireMessage) []protocols.Part {
		c := m.(*Cert)
		return c.Acks.AppendParts(dst, e.Path, TagAck, c.Header.id(h))
	}
	batch := kit.Bulk(kit.WithBatch(kit.Message("BATCH", func(*Batch) (round, digest) { return round{}, digest{} }), func(m *Batch) []protocols.Request { return m.Requests }))
	// The MAC covers only the number of requests. The batch digest in the author's header authenticates the content.
	batch.Sealed = func(dst []byte, m protocols.WireMessage) []byte {
		return binary.BigEndian.AppendUint32(dst, uint32(len(m.(*Batch).Requests)))
	}
	types := []protocols.MessageType{
		slots.Admitting(batch), header, cert,
		kit.Once(kit.Message("ACK", func(m *Ack) (round, digest) {
			return round{View: m.Round, Seq: uint64(uint32(m.Author)), Phase: 2}, m.ID
		})),
		kit.Bulk(kit.Message("FETCH", func(m *Fetch) (round, digest) { return round{View: m.First, Phase: 4}, digest{} })),
		kit.Bulk(kit.Message("VERTEX", func(m *Vertex) (round, digest) { return m.Cert.Header.roundAndDigest(4) })),
		kit.Record[Delivered]("delivered header"), kit.Record[Promise]("promise record"),
	}
	return slots.Asking(types, func(m *Header, _ int) []protocols.Question {
		return []protocols.Question{{Message: &Fetch{First: max(m.Round, maxAnswerRounds) - maxAnswerRounds}}, {Message: &slots.Status{}}}
	})
}
