// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
)

// journalStub keeps the last recorded checkpoint.
type journalStub struct {
	protocols.Journal
	index uint64
	state protocols.Digest
}

func (j *journalStub) Checkpoint() (uint64, protocols.Digest) { return j.index, j.state }

func (j *journalStub) RecordCheckpoint(index uint64, state protocols.Digest) {
	j.index, j.state = index, state
}

func TestBackupStateIsConfirmedByQuorum(t *testing.T) {
	r, journal := startStubbed(t, stubSetup{}).enter(3).run(2), new(journalStub)
	r.cfg.Journal = journal
	m := scripted.Sent[*Checkpoint](r.host)[0]
	r.deliver(0, m)
	require.Zero(t, journal.index)
	require.Greater(t, r.compactionThreshold(), r.opt.snapshotInterval)
	r.deliver(2, m)
	require.EqualValues(t, 2, journal.index)
	require.Equal(t, r.opt.snapshotInterval, r.compactionThreshold())
}

func TestReplicaStopsWhenWeakQuorumHasAnotherState(t *testing.T) {
	r := startStubbed(t, stubSetup{}).enter(2).run(2)
	m := scripted.Sent[*Checkpoint](r.host)[0]
	m.Mark.State[0]++
	for _, peer := range (protocols.Group{0, 2}) {
		require.False(t, r.Stopped())
		r.deliver(peer, m)
		r.advance(time.Millisecond)
	}
	require.True(t, r.Stopped())
}

func TestAbortsShowDivergenceOnlyForEqualHistories(t *testing.T) {
	for name, c := range map[string]struct {
		change   func(*History)
		diverged bool
	}{
		"same state":     {func(*History) {}, false},
		"other state":    {func(h *History) { h.Stable[1].State[0]++ }, true},
		"other history":  {func(h *History) { h.Stable[1] = Mark{Position: 2} }, false},
		"no checkpoints": {func(h *History) { h.Stable = nil }, false},
	} {
		r := startStubbed(t, stubSetup{}).enter(3).run(2)
		r.Stop(Complete)
		h := r.history.export(0)
		c.change(&h)
		for _, m := range signedProof(4, h) {
			r.deliver(m.Replica, &m)
		}
		require.Equal(t, c.diverged, r.comparison.Diverged(), name)
	}
}
