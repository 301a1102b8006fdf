// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"math"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// countedState counts the states that are not released.
type countedState struct {
	memoryState
	unreleasedCount *int
}

func (s *countedState) Release() { *s.unreleasedCount-- }

func TestTransferLeavesAFaultySource(t *testing.T) {
	for attack, named := range map[string]bool{"forge-state": true, "trickle": false} {
		t.Run(attack, func(t *testing.T) {
			w, open, made := newWorld(t), 0, 0
			faulty, correct := w.add(Config{Retain: 1}, attack), w.add(Config{Retain: 1}, "")
			w.publish(10, 10_000, faulty, correct)
			leaf := w.addLeaf(faulty, correct)
			for _, n := range w.nodes {
				n.cfg.NewState = func() protocols.State {
					open, made = open+1, made+1
					return &countedState{unreleasedCount: &open}
				}
			}
			w.run(8 * time.Second)
			w.requireCaughtUp(leaf)
			require.False(t, leaf.AwaitsState())
			require.EqualValues(t, 1, leaf.Status().Transfers)
			require.Equal(t, named, slices.Equal(leaf.Status().Suspects, protocols.Group{faulty.id}))

			w.run(snapshotIdleTimeout + tickPeriod)
			require.Equal(t, 4, made, "each source was tried once")
			require.Zero(t, open)
		})
	}
}

func TestBlocksAreAppliedDuringATransfer(t *testing.T) {
	w := newWorld(t)
	trickler, first := w.add(Config{Retain: 1}, "trickle"), w.certifyNextBlock(1000)
	trickler.OfferPiece(0, first)
	w.publish(1, 1000, trickler)
	leaf := w.addLeaf(trickler)
	w.run(2 * time.Second)
	require.True(t, leaf.transfer.active)
	require.True(t, leaf.AwaitsState())
	leaf.OfferPiece(0, first)
	w.run(3 * time.Second)
	w.requireCaughtUp(leaf)
	require.Zero(t, leaf.Status().Transfers)
}

func TestTransferRejectsBadReplies(t *testing.T) {
	for note, forge := range map[string]func(*State){
		"the current limit is 67108864": func(m *State) { m.Size = math.MaxUint64 },
		"a part has 0 bytes":            func(m *State) { m.Data = nil },
		"but 1 remain":                  func(m *State) { m.Size = 1 },
		"does not verify":               func(m *State) { m.Certificate.Root[0]++ },
		"after 9 operations":            func(m *State) { m.Data[7]++ },
	} {
		w := newWorld(t)
		relay := w.add(Config{}, "")
		w.publish(2, 8, relay)
		leaf := w.addLeaf(relay)
		w.run(2 * timeStep)
		m := relay.ask(leaf.id, scripted.Sent[*GetState](leaf.host)[0]).(*State)
		forge(m)
		leaf.Deliver(relay.id, m)
		require.Zero(t, leaf.Status().Applied)
		require.Contains(t, leaf.host.Events[0].Note, note)
		require.Equal(t, relay.id, leaf.host.Events[0].Peer)
		if m.Size > budget.MaxStateBytes {
			require.Equal(t, budget.NoteStateTooLarge, leaf.host.Events[1].Note)
		}
		w.run(10 * time.Second)
		w.requireCaughtUp(leaf)
	}
}

func TestTrickledBlocksDoNotPreventATransfer(t *testing.T) {
	w := newWorld(t)
	trickler, correct := w.add(Config{Retain: 1 << 20}, "trickle"), w.add(Config{Retain: 1}, "")
	w.publish(100, 8, trickler, correct)
	leaf := w.addLeaf(trickler, correct)
	w.run(10 * time.Second)
	w.requireCaughtUp(leaf)
}

func TestFollowerReturnsToAPreferredPeerAfterATransfer(t *testing.T) {
	w := newWorld(t)
	agent, idle := w.add(Config{Retain: 1}, ""), w.addRelay()
	w.publish(2, 8, agent)
	n := w.add(Config{Peers: func(*epoch.Record) (_, _ protocols.Group) {
		return protocols.Group{agent.id}, protocols.Group{idle.id}
	}}, "")
	n.upstream.peer, n.upstream.call = idle.id, call{}
	n.adoptState(agent.stateCert, &journal{version: w.state.version, data: slices.Clone(w.state.data)})
	w.run(tickPeriod)
	w.publish(1, 8, agent)
	w.run(2 * timeStep)
	w.requireCaughtUp(n)
}

func TestCaughtUpFollowerAwaitsNoStateDuringATransfer(t *testing.T) {
	w := newWorld(t)
	n := w.addRelay()
	w.publish(1, 8, n)
	n.transfer.active = true
	require.False(t, n.AwaitsState())
	n.noteHead(2 * testBlockLength)
	require.True(t, n.AwaitsState())
}

func TestStateIsReportedAsTooLargeOnlyAboveTheMaximum(t *testing.T) {
	for size, tooLarge := range map[uint64]bool{budget.MaxStateBytes: false, budget.MaxStateBytes + 1: true} {
		w := newWorld(t)
		relay := w.addRelay()
		leaf := w.addLeaf(relay)
		leaf.onState(relay.id, &State{Certificate: w.certifyNextBlock(8).Certificate, Size: size})
		require.Equal(t, tooLarge, slices.ContainsFunc(leaf.host.Events, func(e protocols.Event) bool {
			return e.Note == budget.NoteStateTooLarge
		}), "%d bytes", size)
	}
}
