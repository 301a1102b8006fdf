// SPDX-License-Identifier: Apache-2.0

package abstract_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/abstract/backup"
	"github.com/edgebft/edgebft/abstract/chain"
	"github.com/edgebft/edgebft/abstract/quorum"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
)

// differentInits: Quorum ends with h.a.b at two replicas and h.b.a at the others. A client
// brings the second one to a replica in the middle of the chain before the head begins with
// the first: the lengths agree, and only the digests of the histories tell the two apart.
func differentInits() setup {
	const middle = protocols.NodeID(1)
	after := func(f netsim.Fault) netsim.Fault {
		f.At, f.For = protocols.Time(20*hop), 250*time.Millisecond
		return f
	}
	return setup{
		Entry:   abstract.Compose("quorum-chain-backup", "", "", quorum.Kind(), chain.Kind(0), backup.Over(pbft.Protocol(), backup.DefaultQuota)),
		Plan:    []shift{{Ops: 6}, {Begin: 21 * hop, Ops: 1}, {Begin: 21 * hop, Ops: 1}, {Begin: 100 * hop, Ops: 10}},
		Options: map[string]int64{"delta": int64(20 * time.Millisecond)},
		Config: faults(
			after(slow(hop/2, nodes{c0 + 1}, nodes{2, 3})), after(slow(hop/2, nodes{c0 + 2}, nodes{0, 1})),
			after(slow(100*time.Millisecond, nodes{3}, nodes{c0 + 1})), after(slow(100*time.Millisecond, nodes{0}, nodes{c0 + 2}))),
		Liars: actors{c0 + 2: hook(func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			switch m := m.(type) {
			case *abstract.Req:
				if m.Instance != 2 {
					return m
				}
				if len(m.Init) > 0 {
					env.Send(middle, m)
				}
				return nil // nobody else hears of it
			case *abstract.Panic:
				if m.Instance == 2 {
					return nil
				}
			}
			return m
		})},
	}
}

func TestChainWithDifferentInits(t *testing.T) {
	s := differentInits()
	b := &begun{what: make(map[uint64]map[protocols.Digest]bool)}
	slowly := s.Config
	s.Config = func(c *netsim.Config) {
		slowly(c)
		c.Observers = append(c.Observers, b)
	}
	w := newWorld(t, s)
	b.w = w
	w.finish(t, time.Minute)
	require.Len(t, b.what[2], 2, "instance 2 began with one history only: %v", w.instances(1))
	require.Zero(t, w.served()[2], "a chain of two histories committed something")
}

// otherOperation: a replica signs an ABORT in which a committed request has another operation,
// and gives that to everybody.
func otherOperation(liar protocols.NodeID, signed *bool) setup {
	var forged *protocols.Request
	return setup{
		Entry: abstract.Compose("quorum-quorum-backup", "", "", quorum.Kind(), quorum.Kind(), backup.Over(pbft.Protocol(), backup.DefaultQuota)),
		Plan:  []shift{{Ops: 5}, {Begin: 20 * hop, Ops: 5}, {Begin: 20 * hop, Ops: 5}},
		Liars: actors{liar: hook(func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if a, ok := m.(*abstract.Abort); ok && a.Instance == 1 {
				*signed = true
				m = resigned(env, a, func(h *abstract.History) {
					e := &h.Entries[2]
					forged = &protocols.Request{Client: e.Client, Timestamp: e.Timestamp, Op: make([]byte, 16)}
					e.Digest = forged.Digest(env.Auth())
				})
			}
			for id := range protocols.NodeID(4) {
				if forged != nil && id != liar {
					env.Send(id, &abstract.Fetched{Requests: []protocols.Request{*forged}})
				}
			}
			return m
		})},
	}
}

func TestOtherOperationUnderACommittedName(t *testing.T) {
	for liar := range protocols.NodeID(4) {
		signed := false
		w := newWorld(t, otherOperation(liar, &signed))
		w.finish(t, time.Minute)
		require.True(t, signed, "liar %d signed nothing", liar)
	}
}
