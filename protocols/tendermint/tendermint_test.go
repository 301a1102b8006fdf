// SPDX-License-Identifier: Apache-2.0

package tendermint

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/test/cluster"
)

type nodes = map[protocols.NodeID]protocols.Adversary

// As in the paper, a silent proposer costs one proposal timeout and one PRECOMMIT timeout. The next round then decides.
func TestSilentProposer(t *testing.T) {
	var log cluster.Events
	w := cluster.New(t, cluster.Setup{Entry: Protocol(), Clients: 1, PerClient: 1, Options: map[string]int64{"leaders": 1}, Config: log.With(cluster.Crash(0, 0, 0))})
	w.Finish(t, time.Minute)
	first := log.Of(protocols.EventCommitted)[0]
	require.EqualValues(t, 2, first.View)
	require.Equal(t, (time.Second + time.Second/3 + 6*cluster.Hop).Round(cluster.Hop), time.Duration(first.At).Round(cluster.Hop))
}

// Replica 1 misses the proposal, and Byzantine replica 2 sends its PREVOTE only to replica 3, which locks the value.
// Replica 2 then falls silent, so every later round needs replica 3's vote. The value is still decided, because replica
// 3 forwards its polka.
func TestLoneLock(t *testing.T) {
	var locked protocols.Digest
	taps := nodes{
		0: cluster.Hook(func(_ protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if p, ok := m.(*Proposal); ok && p.Round == 1 && p.Height == 1 && to == 1 {
				return nil
			}
			return m
		}),
		3: cluster.Hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if p, ok := m.(*Precommit); ok && p.Vote.Round == 1 && p.Vote.Height == 1 {
				locked = p.Vote.ID
			}
			return m
		}),
	}
	byzantine := cluster.Hook(func(_ protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if p, ok := m.(*Prevote); ok && p.Vote.Round == 1 && p.Vote.Height == 1 && to == 3 {
			return m
		}
		return nil
	})
	var log cluster.Events
	w := cluster.New(t, cluster.Setup{Entry: Protocol(), Plan: []cluster.Shift{{Ops: 1}, {Begin: 100 * cluster.Hop, Ops: 1}}, Taps: taps, Liars: nodes{2: byzantine}, Config: log.Watch})
	w.Finish(t, time.Minute)
	first := log.Of(protocols.EventCommitted).At(1)[0]
	require.False(t, locked.IsZero())
	require.Equal(t, locked, first.Digest)
	require.EqualValues(t, 2, first.View)
}

// Replica 3 misses the proposal and sends PRECOMMIT for nil. Replica 2's PRECOMMIT is delayed until all replicas are in
// round 3. They then decide the value of round 1.
func TestLatePrecommits(t *testing.T) {
	taps := nodes{}
	var held *Precommit
	for _, id := range protocols.Replicas(4) {
		taps[id] = cluster.Hook(func(_ protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			switch m := m.(type) {
			case *Proposal:
				if m.Round > 1 || to == 3 {
					return nil
				}
			case *Precommit:
				if id == 2 && m.Vote.Round == 1 {
					held = m
				}
				if m.Vote.Round == 1 && (id == 2 || id == 1 && to == 2) {
					return nil
				}
			case *Prevote:
				if id == 2 && m.Vote.Round == 3 {
					return held
				}
			}
			return m
		})
	}
	var log cluster.Events
	w := cluster.New(t, cluster.Setup{Entry: Protocol(), Clients: 1, PerClient: 1, Taps: taps, Config: log.Watch})
	w.Finish(t, time.Minute)
	require.Len(t, log.Of(protocols.EventNewView).At(0), 2, "rounds 2 and 3")
	require.Equal(t, []uint64{1}, log.Of(protocols.EventCommitted).At(0).Views())
}

// Byzantine replica 0 sends its PREVOTEs selectively, so that replica 1 locks one value in round 1 and replica 2 locks
// another value in round 3. Replica 0 then falls silent. The polka of round 3 must unlock replica 1. Without the
// validValue rule, or with permanent locks, no value would ever get three votes again.
func TestTwoLocks(t *testing.T) {
	entries := map[string]protocols.Entry{"tendermint": Protocol()}
	for _, m := range Mistakes() {
		entries[m.Name] = m.Entry()
	}
	for _, name := range []string{"tendermint", "tendermint-no-valid-value", "tendermint-lasting-locks"} {
		var second protocols.Digest
		taps := nodes{}
		for _, id := range []protocols.NodeID{1, 2, 3} {
			taps[id] = cluster.Hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
				switch m := m.(type) {
				case *Proposal:
					if m.Height == 1 && m.Round == 2 {
						return nil
					}
				case *Polka:
					if second.IsZero() {
						return nil
					}
				case *Prevote:
					if id == 2 && m.Vote.Round == 3 {
						second = m.Vote.ID
					}
				}
				return m
			})
		}
		byzantine := cluster.Hook(func(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			switch m := m.(type) {
			case *Proposal:
				if m.Height == 1 && m.Round == 1 && to != 3 {
					return m
				}
			case *Prevote:
				if m.Vote.Height == 1 && m.Vote.Round == 1 && to == 1 {
					return m
				}
				if m.Vote.Height == 1 && m.Vote.Round == 3 && to == 2 {
					return &Prevote{signVote(env, TagPrevote, Vote{Height: 1, Round: 3, ID: second})}
				}
			}
			return nil
		})
		w := cluster.New(t, cluster.Setup{Entry: entries[name], Plan: []cluster.Shift{{Ops: 1}, {Begin: 100 * cluster.Hop, Ops: 1}}, Taps: taps, Liars: nodes{0: byzantine}})
		require.Equal(t, name == "tendermint", w.Answered(t, 2*time.Minute, 2), name)
	}
}
