// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/micro"
)

func TestSnapshotIntervalGrowsWithTheState(t *testing.T) {
	for _, tc := range []struct {
		stateMiB, operationMiB int
		requests               uint64
		want                   bool
	}{
		{0, 0, 999, false},
		{0, 0, 1000, true},
		{16, 0, 1000, true},
		{160, 0, 9999, false},
		{160, 0, 10000, true},
		{160, 160, 1000, true},
		{160, 160, 999, false},
	} {
		x := Executor{snapshotSize: tc.stateMiB << 20, compaction: compaction{operationBytes: int64(tc.operationMiB) << 20}}
		require.Equal(t, tc.want, x.snapshotDue(tc.requests, 1000), "%+v", tc)
	}
}

// manualState stays busy until the test clears the flag.
type manualState struct {
	protocols.State
	busy bool
}

func (s *manualState) ReadInBackground(decode func(io.ReaderAt)) { decode(s.State) }

func (s *manualState) Busy() bool { return s.busy }

func (s *manualState) WriteInBackground(_ int64, encode func(io.Writer) error) {
	s.busy = encode(s.State) == nil
}

type compactionJournal struct {
	protocols.Journal
	index uint64
}

func (j *compactionJournal) Compacted(index uint64) { j.index = index }

func newMicroExecutor(env protocols.Env) *Executor {
	return NewExecutor(env, func() protocols.Application { return micro.New(micro.Config{ReplyBytes: 8}) }, 1, true, 4)
}

// executorWithBusySnapshot returns an executor that is writing its state after one request.
func executorWithBusySnapshot(t *testing.T, env *diskEnv) (*Executor, *manualState) {
	x, host := newMicroExecutor(env), &manualState{env.NewState(), true}
	x.Apply(request(0, 1), nil)
	b, err := x.Snapshot()
	require.NoError(t, err)
	_, err = host.Write(b)
	require.NoError(t, err)
	x.compaction.begin(&State{stored: host}, 1)
	return x, host
}

func TestExtendedSnapshotRestoresTheLaterCheckpoint(t *testing.T) {
	for opBytes, wantCheckpoints := range map[int]int{16: 2, protocols.MaxOperation: 2 + maxBackgroundExtensions} {
		env := newDiskEnv(t)
		x, host := executorWithBusySnapshot(t, env)
		var (
			s      *State
			digest protocols.Digest
			err    error
		)
		for i := range wantCheckpoints {
			require.Nil(t, s)
			r := request(0, i+2)
			r.Op = make([]byte, opBytes)
			x.Apply(r, nil)
			x.Release(x.Executed())
			digest, _ = x.Digest()
			s, err = x.finishSnapshot(x.Executed(), digest)
			require.NoError(t, err)
			host.busy = false
		}
		require.NotNil(t, s)
		journal := new(compactionJournal)
		x.journal = journal
		x.compacted(x.Executed())
		require.Equal(t, uint64(1), journal.index, "the panics of the extension are kept")

		y := newMicroExecutor(env)
		require.Error(t, y.restoreLogged(&State{stored: host}, digest), "a peer's state must not be extended")
		require.Error(t, y.restoreLogged(Attached(s.Attach()), protocols.Digest{1}))
		require.NoError(t, y.restoreLogged(Attached(s.Attach()), digest))
		require.Equal(t, x.Executed(), y.Executed())
	}
}

func TestUnfinishedSnapshotIsDiscardedWithItsHistory(t *testing.T) {
	for name, change := range map[string]func(x *Executor) error{
		"rollback": func(x *Executor) error { return x.Rollback(0) },
		"restore": func(x *Executor) error {
			b, _ := x.Snapshot()
			digest, _ := x.Digest()
			return x.Restore(b, digest)
		},
		"another compaction": func(x *Executor) error { x.compacted(1); return nil },
	} {
		env := newDiskEnv(t)
		x, _ := executorWithBusySnapshot(t, env)
		require.NoError(t, change(x), name)
		require.Zero(t, env.openStateCount, name)
	}
}

func FuzzExecuteExtension(f *testing.F) {
	f.Add(appendRequest([]byte{0}, request(0, 1)))
	f.Fuzz(func(t *testing.T, b []byte) {
		require.Error(t, newMicroExecutor(newDiskEnv(t)).executeExtension(b, 4, protocols.Digest{}))
	})
}

func TestLegacySnapshotIsNeverExtended(t *testing.T) {
	x, _ := executorWithBusySnapshot(t, newDiskEnv(t))
	x.Follow(&Changes{LegacySnapshots: true})
	digest, _ := x.Digest()
	s, err := x.finishSnapshot(1, digest)
	require.NoError(t, err)
	require.NoError(t, x.RestoreFrom(s, digest))
	require.True(t, x.legacySnapshots, "a restore keeps the setting")
}

func TestExtensionEndsAtTheStableCheckpoint(t *testing.T) {
	env := newDiskEnv(t)
	x, host := executorWithBusySnapshot(t, env)
	applyOp(x, nil)
	require.NoError(t, x.Rollback(1), "a rollback to the snapshot keeps it")
	applyOp(x, nil)
	stable, _ := x.Digest()
	applyOp(x, nil)
	host.busy = false
	s, err := x.finishSnapshot(2, stable)
	require.NoError(t, err)
	require.NoError(t, newMicroExecutor(env).restoreLogged(Attached(s.Attach()), stable))
}

// largestInlineOp is the size of the operation whose entry in an extension has largeStateBytes.
const largestInlineOp = largeStateBytes - requestHeaderSize - 1

func TestOnlyALargeExtensionIsWrittenInTheBackground(t *testing.T) {
	for extra := range 2 {
		x, host := executorWithBusySnapshot(t, newDiskEnv(t))
		host.busy = false
		applyOp(x, make([]byte, largestInlineOp+extra))
		s, err := x.finishSnapshot(2, digest(1))
		require.NoError(t, err)
		require.Equal(t, extra == 1, host.busy)
		require.Equal(t, extra == 1, s == nil)
	}
}
