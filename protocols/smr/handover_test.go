// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/contract/view"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/micro"
)

// viewingApp announces a large view, and writes its small state after it.
type viewingApp struct{ protocols.Application }

func newViewingApp() protocols.Application { return viewingApp{micro.New(micro.Config{ReplyBytes: 8})} }

func (a viewingApp) Snapshot(w io.Writer) error {
	if err := view.Write(w, 2*largeStateBytes, view.Bytes(nil)); err != nil {
		return err
	}
	return a.Application.Snapshot(w)
}

// manualEnv creates manualStates.
type manualEnv struct {
	*diskEnv
	last *manualState
}

func (e *manualEnv) NewState() protocols.State {
	e.last = &manualState{State: e.diskEnv.NewState()}
	return e.last
}

var nextRecord = []byte("next")

func judgeNext(op []byte) (answer, next []byte) {
	if string(op) == string(nextRecord) {
		return op, op
	}
	return nil, nil
}

func applyOp(x *Executor, op []byte) {
	r := request(0, int(x.Executed())+1)
	r.Op = op
	x.Apply(r, nil)
}

func executorAfter(env protocols.Env, end *End) *Executor {
	x := NewExecutor(env, newViewingApp, 1, true, 4)
	x.Follow(&Changes{Own: nextRecord, Previous: &PreviousEpoch{
		NewApplication: newViewingApp, Judge: judgeNext, Continue: func(protocols.Application) {}, End: end,
	}})
	return x
}

func TestPreparedStateReachesTheNextEpoch(t *testing.T) {
	for name, tc := range map[string]struct {
		meanwhile func(x *Executor)
		extended  bool
	}{
		"idle": {func(*Executor) {}, true},
		"large requests": {func(x *Executor) {
			for range 3 {
				applyOp(x, make([]byte, protocols.MaxOperation))
				x.Release(x.Executed())
			}
			require.Equal(t, 1, x.handover.extensionCount)
		}, true},
		"compaction": {func(x *Executor) {
			journal := new(compactionJournal)
			x.journal = journal
			applyOp(x, nil)
			x.compacted(x.Executed())
			require.EqualValues(t, 1, journal.index, "the panics of the extension are kept")
		}, true},
		"rollback of the extension": {func(x *Executor) { applyOp(x, nil); require.NoError(t, x.Rollback(1)) }, true},
		"rollback of the snapshot":  {func(x *Executor) { require.NoError(t, x.Rollback(0)) }, false},
		"another draft":             {func(x *Executor) { x.PrepareEnd([]byte("other")) }, false},
		"expiry":                    {(*Executor).CancelEnd, false},
	} {
		env := &manualEnv{diskEnv: newDiskEnv(t)}
		var end End
		n := notary{
			exec:     NewExecutor(env, newViewingApp, 1, true, 4),
			reconfig: &Changes{Judge: judgeNext, Ended: func(e End) { end = e }},
			blocks:   blockLog{disabled: true}, cfg: new(protocols.Config),
		}
		x := n.exec
		x.Follow(n.reconfig)
		applyOp(x, nil)
		require.False(t, x.PrepareEnd(nextRecord), name)
		env.last.busy = false
		require.True(t, x.PrepareEnd(nextRecord), name)
		tc.meanwhile(x)
		applyOp(x, nextRecord)
		n.endEpoch()
		n.close()
		require.Equal(t, 1, env.openStateCount, name)

		for _, running := range []*End{nil, &end} {
			next := executorAfter(env, running)
			s, digest := StateOf(end.Record)
			require.NoError(t, next.restoreLogged(s, digest), name)
			require.Equal(t, tc.extended, s.extended, name)
			require.Equal(t, running != nil, next.app == x.app, name)
		}
	}
}

func TestLegacyClusterPreparesNoState(t *testing.T) {
	env := &manualEnv{diskEnv: newDiskEnv(t)}
	x := NewExecutor(env, newViewingApp, 1, true, 4)
	x.Follow(&Changes{LegacySnapshots: true})
	require.True(t, x.PrepareEnd(nextRecord))
	require.Nil(t, env.last)
}

func FuzzHandoverExtension(f *testing.F) {
	f.Add([]byte{})
	f.Add(append(appendRequest([]byte{0}, request(0, 1)), 0, 0, 0, 0, 0, 0, 0, 3))
	newer := appendRequest([]byte{0}, request(0, 2)) // then a request that is older than the client's reply window
	f.Add(append(appendRequest(append(newer, 0), request(0, 1)), 0, 0, 0, 0, 0, 0, 0, 3))
	f.Fuzz(func(t *testing.T, extension []byte) {
		x := executorAfter(newDiskEnv(t), nil)
		base, err := x.Snapshot()
		require.NoError(t, err)
		require.Error(t, x.restoreHandover(newMemoryState(base), extension, protocols.Digest{}))
		require.Zero(t, x.Executed())
	})
}

// preparedExecutor returns an executor whose host has written the state for the next epoch.
func preparedExecutor(t *testing.T) (*Executor, *manualEnv) {
	env := &manualEnv{diskEnv: newDiskEnv(t)}
	x := NewExecutor(env, newViewingApp, 1, true, 4)
	require.False(t, x.PrepareEnd(nextRecord))
	env.last.busy = false
	return x, env
}

func TestPreparedStateIsExtendedOnlyInLargeWrites(t *testing.T) {
	for extra := range 2 {
		x, env := preparedExecutor(t)
		applyOp(x, make([]byte, largestInlineOp+extra))
		x.Release(1)
		require.Equal(t, extra == 1, env.last.busy)
	}
}

func TestPreparedStateIsDiscardedOnceItsExtensionOutgrowsIt(t *testing.T) {
	for _, c := range []struct {
		base, extension int64
		kept            bool
	}{
		{1, minHandoverLimit, true},
		{1, minHandoverLimit + 1, false},
		{1 << 30, 1 << 30, true},
		{1 << 30, 1<<30 + 1, false},
	} {
		x, env := preparedExecutor(t)
		x.handover.baseSize, env.last.State = c.base, statePrefix{env.last.State, c.base + c.extension}
		require.True(t, x.PrepareEnd(nextRecord))
		require.Equal(t, c.kept, env.openStateCount == 1, "%+v", c)
	}
}

func TestStateIsPreparedIfItsEstimateIsHalfOfALargeState(t *testing.T) {
	for _, estimate := range []int64{largeStateBytes/2 - 1, largeStateBytes / 2} {
		x := newMicroExecutor(&manualEnv{diskEnv: newDiskEnv(t)})
		x.app = snapshotFuncApp{x.app, func(w io.Writer) error {
			return view.Write(w, estimate, view.Bytes(make([]byte, largeStateBytes)))
		}}
		require.Equal(t, estimate < largeStateBytes/2, x.PrepareEnd(nextRecord))
	}
}
