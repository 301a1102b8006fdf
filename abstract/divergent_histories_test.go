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

// differentInitHistoriesSetup makes Quorum end with history h.a.b at two replicas and h.b.a at the others. A client
// initialises a middle replica of Chain with h.b.a, and the head then starts with h.a.b. The lengths match, so only the
// digests distinguish the histories.
func differentInitHistoriesSetup() setup {
	const middle = protocols.NodeID(1)
	after := func(f netsim.Fault) netsim.Fault {
		f.At, f.For = protocols.Time(20*hop), 250*time.Millisecond
		return f
	}
	return setup{
		Entry:   abstract.Compose("quorum-chain-backup", "", "", quorum.Kind(), chain.Kind(0), backup.Over(pbft.Protocol(), backup.DefaultQuota)),
		Plan:    []clientPlan{{Ops: 6}, {Begin: 21 * hop, Ops: 1}, {Begin: 21 * hop, Ops: 1}, {Begin: 100 * hop, Ops: 10}},
		Options: map[string]int64{"delta": int64(20 * time.Millisecond)},
		Config: faults(
			after(delayLinks(hop/2, nodes{c0 + 1}, nodes{2, 3})), after(delayLinks(hop/2, nodes{c0 + 2}, nodes{0, 1})),
			after(delayLinks(100*time.Millisecond, nodes{3}, nodes{c0 + 1})), after(delayLinks(100*time.Millisecond, nodes{0}, nodes{c0 + 2}))),
		Liars: adversaries{c0 + 2: hook(func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			switch m := m.(type) {
			case *abstract.Req:
				if m.Instance != 2 {
					return m
				}
				if len(m.Init) > 0 {
					env.Send(middle, m)
				}
				return nil // only the middle replica receives this proof
			case *abstract.Panic:
				if m.Instance == 2 {
					return nil
				}
			}
			return m
		})},
	}
}

func TestChainWithDifferentInitHistoriesCommitsNothing(t *testing.T) {
	s := differentInitHistoriesSetup()
	b := &initHistoryRecorder{digests: make(map[uint64]map[protocols.Digest]bool)}
	slowly := s.Config
	s.Config = func(c *netsim.Config) {
		slowly(c)
		c.Observers = append(c.Observers, b)
	}
	w := newTestCluster(t, s)
	b.cluster = w
	w.finish(t, time.Minute)
	require.Len(t, b.digests[2], 2, "instance 2 began with one history only: %v", w.instanceEvents(1))
	require.Zero(t, w.commitsByInstance()[2], "Chain committed despite different init histories")
}

// forgedOperationSetup makes a replica sign an ABORT in which a committed request has a different operation, and send
// the forged body to all peers.
func forgedOperationSetup(attacker protocols.NodeID, signed *bool) setup {
	var forged *protocols.Request
	return setup{
		Entry: abstract.Compose("quorum-quorum-backup", "", "", quorum.Kind(), quorum.Kind(), backup.Over(pbft.Protocol(), backup.DefaultQuota)),
		Plan:  []clientPlan{{Ops: 5}, {Begin: 20 * hop, Ops: 5}, {Begin: 20 * hop, Ops: 5}},
		Liars: adversaries{attacker: hook(func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if a, ok := m.(*abstract.Abort); ok && a.Instance == 1 {
				*signed = true
				m = forgeAbort(env, a, func(h *abstract.History) {
					e := &h.Entries[2]
					forged = &protocols.Request{Client: e.Client, Timestamp: e.Timestamp, Op: make([]byte, 16)}
					e.Digest = forged.Digest(env.Auth())
				})
			}
			for id := range protocols.NodeID(4) {
				if forged != nil && id != attacker {
					env.Send(id, &abstract.Fetched{Requests: []protocols.Request{*forged}})
				}
			}
			return m
		})},
	}
}

func TestForgedAbortCannotReplaceCommittedOperation(t *testing.T) {
	for attacker := range protocols.NodeID(4) {
		signed := false
		w := newTestCluster(t, forgedOperationSetup(attacker, &signed))
		w.finish(t, time.Minute)
		require.True(t, signed, "attacker %d signed nothing", attacker)
	}
}
