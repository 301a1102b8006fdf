// SPDX-License-Identifier: Apache-2.0

package prime

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/phases"
	"github.com/edgebft/edgebft/protocols/internal/slots"
	"github.com/edgebft/edgebft/protocols/kit"
)

// Protocol registers Prime.
func Protocol() protocols.Entry {
	e := kit.Spec{
		Name:       "prime",
		Doc:        "replicas pre-order requests among themselves and replace a leader that is slower than the measured round-trip times justify",
		Paper:      "Amir, Coan, Kirsch, Lane: Prime: Byzantine Replication under Attack, TDSC 2011",
		TimeoutDoc: "timeout for a decision, after which the leader is replaced regardless of its turnaround time; doubles until a decision is made",
		Options: []protocols.Option{
			{Name: "period", Kind: protocols.OptionDuration, Default: int64(5 * time.Millisecond), Min: 1000, Max: int64(time.Minute), Doc: "minimum time between two summaries of a replica, and between two proposals"},
			{Name: "tolerance", Kind: protocols.OptionInt, Default: 2, Min: 1, Max: 1000, Doc: "K_lat: factor by which the leader may be slower than the measured round-trip times"},
			{Name: "window", Kind: protocols.OptionInt, Default: 16, Min: 1, Max: 256, Tune: []int64{1, 4, 16, 64}, Doc: "maximum unexecuted batches per originator"},
		},
		Messages: messageTypes(),
		New:      newProtocol,
	}.Entry()
	e.Attacks, e.ClientAttacks = attacks(), clientAttacks()
	e.NewClient, e.Observers = slots.NewHomedClient, observers
	e.Throughput = protocols.ThroughputShare{AfterGST: 50, Byzantine: 20}
	return e
}

// ackDigest returns the digest that a PO-ACK signs.
func (n Name) ackDigest(h protocols.Hasher, batch protocols.Digest) protocols.Digest {
	return kit.Subject(h, batch, n.Era, uint64(uint32(n.Origin)), n.Seq)
}

func (m *Summary) signedDigest(h protocols.Hasher) protocols.Digest {
	var renew protocols.Digest
	if m.Renew {
		renew[0] = 1
	}
	return kit.Subject(h, renew, append([]uint64{m.Era}, m.Seqs...)...)
}

// progressRank orders a correct replica's summaries within an era: a newer summary has a higher rank. Each pre-ordered
// batch adds 2, and the flag Summary.Renew adds 1. A new batch thus raises the rank even if a restart has cleared the
// flag.
func (m *Summary) progressRank() (sum uint64) {
	for _, seq := range m.Seqs {
		sum += 2 * seq
	}
	if m.Renew {
		sum++
	}
	return sum
}

func messages() *protocols.MessageTable { return Protocol().Messages() }

func messageTypes() []protocols.MessageType {
	type round = protocols.Round
	type digest = protocols.Digest
	named := func(n Name) round { return round{View: n.Era<<14 | uint64(n.Origin)&(1<<14-1), Seq: n.Seq, Phase: 6} }
	types := append(
		phases.MessageTypes("VIEW-CHANGE"),
		slots.Admitting(kit.WithBatch(kit.Once(kit.Message("PO-REQUEST", func(m *PORequest) (round, digest) { return named(m.Name), digest{} })), func(m *PORequest) []protocols.Request { return m.Requests })),
		kit.Once(kit.Message("PO-ACK", func(m *POAck) (round, digest) { return named(m.Name), m.Digest })),
		exposeToObservers(kit.Message("PO-SUMMARY", func(m *Summary) (round, digest) { return round{View: m.Era, Seq: m.progressRank(), Phase: 7}, digest{} })),
		kit.Message("SUMMARY-MATRIX", func(m *Matrix) (round, digest) { return round{Seq: uint64(len(m.Rows)), Phase: 7}, digest{} }),
		kit.Bulk(kit.Message("FETCH", func(m *Fetch) (round, digest) { return round{View: m.Era, Phase: 8}, digest{} })),
		exposeToObservers(kit.Bulk(kit.Message("PREORDERED", func(m *Preordered) (round, digest) { return named(m.Name), digest{} }))),
		kit.Message("PING", func(m *Ping) (round, digest) { return round{View: m.View, Phase: 8}, digest{} },
			kit.Mutation("accuse", func(m *Ping) { m.Worst, m.Allowed = unknownDuration, 0 }), kit.Mutation("excuse", func(m *Ping) { m.Worst, m.Allowed = 0, unknownDuration })),
		kit.Message("PONG", func(*Pong) (round, digest) { return round{Phase: 8}, digest{} }),
		kit.Record[Kept]("kept batches"),
	)
	return slots.Asking(types, func(m *PORequest, n int) []protocols.Question {
		return []protocols.Question{{Message: &Fetch{Era: m.Name.Era, Seqs: make([]uint64, n)}}}
	})
}
