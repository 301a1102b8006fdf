// SPDX-License-Identifier: Apache-2.0

package prime

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/phases"
	"github.com/edgebft/edgebft/protocols/internal/slots"
)

// Protocol registers Prime.
func Protocol() protocols.Entry {
	e := slots.Entry("prime", "replicas pre-order requests among themselves and replace a leader that is slower than the measured round-trip times justify",
		"Amir, Coan, Kirsch, Lane: Prime: Byzantine Replication under Attack, TDSC 2011")
	e.Options = slots.Options("timeout for a decision, after which the leader is replaced regardless of its turnaround time; doubles until a decision is made",
		protocols.Option{Name: "period", Kind: protocols.OptionDuration, Default: int64(5 * time.Millisecond), Min: 1000, Max: int64(time.Minute), Doc: "minimum time between two summaries of a replica, and between two proposals"},
		protocols.Option{Name: "tolerance", Kind: protocols.OptionInt, Default: 2, Min: 1, Max: 1000, Doc: "K_lat: factor by which the leader may be slower than the measured round-trip times"},
		protocols.Option{Name: "window", Kind: protocols.OptionInt, Default: 16, Min: 1, Max: 256, Doc: "maximum unexecuted batches per originator"})
	e.Messages, e.Attacks, e.ClientAttacks = messages, attacks(), clientAttacks()
	e.NewReplica = func(c *protocols.Config) []protocols.Node {
		o := newOrderer(c)
		return []protocols.Node{o.Replica(o)}
	}
	e.NewClient, e.Observers = slots.NewHomedClient, observers
	e.Throughput = protocols.ThroughputShare{AfterGST: 50, Byzantine: 20}
	return e
}

// subject is what PO-ACK signs.
func (n Name) subject(h protocols.Hasher, batch protocols.Digest) protocols.Digest {
	return slots.Subject(h, batch, n.Era, uint64(uint32(n.Origin)), n.Seq)
}

func (m *Summary) subject(h protocols.Hasher) protocols.Digest {
	var renew protocols.Digest
	if m.Renew {
		renew[0] = 1
	}
	return slots.Subject(h, renew, append([]uint64{m.Era}, m.Seqs...)...)
}

// weight rises from each summary of a correct replica to the next one of the era, also if a restart has it forget Renew.
func (m *Summary) weight() (sum uint64) {
	for _, seq := range m.Seqs {
		sum += 2 * seq
	}
	if m.Renew {
		sum++
	}
	return sum
}

func messages() *protocols.MessageTable {
	type round = protocols.Round
	type digest = protocols.Digest
	named := func(n Name) round { return round{View: n.Era<<14 | uint64(n.Origin)&(1<<14-1), Seq: n.Seq, Phase: 6} }
	table := slots.Table(append(
		phases.MessageTypes("VIEW-CHANGE"),
		slots.Admitting(slots.Carrying(slots.Promise(slots.Type("PO-REQUEST", func(m *PORequest) (round, digest) { return named(m.Name), digest{} },
			slots.Lie("seq+1", func(m *PORequest) { m.Name.Seq++ }), slots.Lie("drop request", func(m *PORequest) { m.Requests = slots.Shorter(m.Requests) }),
		)), func(m *PORequest) []protocols.Request { return m.Requests })),
		slots.Promise(slots.Type("PO-ACK", func(m *POAck) (round, digest) { return named(m.Name), m.Digest },
			slots.Lie("origin+1", func(m *POAck) { m.Name.Origin++ }), slots.Lie("digest", func(m *POAck) { m.Digest[0] ^= 1 }))),
		observed(slots.Type("PO-SUMMARY", func(m *Summary) (round, digest) { return round{View: m.Era, Seq: m.weight(), Phase: 7}, digest{} },
			slots.Lie("short", func(m *Summary) { m.Seqs = nil }), slots.Lie("renew", func(m *Summary) { m.Renew = true }))),
		slots.Type("SUMMARY-MATRIX", func(m *Matrix) (round, digest) { return round{Seq: uint64(len(m.Rows)), Phase: 7}, digest{} },
			slots.Lie("twice", func(m *Matrix) { m.Rows = slices.Concat(m.Rows, m.Rows) })),
		slots.Bulk(slots.Type("FETCH", func(m *Fetch) (round, digest) { return round{View: m.Era, Phase: 8}, digest{} },
			slots.Lie("short", func(m *Fetch) { m.Seqs = nil }))),
		observed(slots.Bulk(slots.Type("PREORDERED", func(m *Preordered) (round, digest) { return named(m.Name), digest{} },
			slots.Lie("seq+1", func(m *Preordered) { m.Name.Seq++ }), slots.Lie("drop request", func(m *Preordered) { m.Requests = slots.Shorter(m.Requests) })))),
		slots.Type("PING", func(m *Ping) (round, digest) { return round{View: m.View, Phase: 8}, digest{} },
			slots.Lie("accuse", func(m *Ping) { m.Worst, m.Allowed = unknown, 0 }), slots.Lie("excuse", func(m *Ping) { m.Worst, m.Allowed = 0, unknown })),
		slots.Type("PONG", func(*Pong) (round, digest) { return round{Phase: 8}, digest{} }, slots.Lie("early", func(m *Pong) { m.At = 0 })),
		slots.Record[Kept]("kept batches"),
	)...)
	return slots.Asking(table, func(m *PORequest, n int) []protocols.Question {
		return []protocols.Question{{Message: &Fetch{Era: m.Name.Era, Seqs: make([]uint64, n)}}}
	})
}
