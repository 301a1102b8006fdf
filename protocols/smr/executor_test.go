// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"crypto/ed25519"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/divergence"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/micro"
)

// opCounters counts operations and the bytes they covered.
type opCounters struct{ Count, Bytes [protocols.NumOps]uint64 }

func (c *opCounters) Add(op protocols.Op, size int) {
	c.Count[op]++
	c.Bytes[op] += uint64(size)
}

// verifyingApp is an application that verifies a fixed set of signatures per operation. Checks lists only the announced
// signatures, whereas Apply also verifies the unannounced ones.
type verifyingApp struct {
	protocols.Application
	announcedChecks, unannouncedChecks []protocols.SigCheck
	result                             []byte
	failRollback                       bool
}

func (a *verifyingApp) Checks(dst []protocols.SigCheck, _ []byte) []protocols.SigCheck {
	return append(dst, a.announcedChecks...)
}

func (a *verifyingApp) Apply(op []byte, verify protocols.Verify) []byte {
	r := a.Application.Apply(op, verify)
	if a.result != nil {
		return a.result
	}
	scratch := make([]byte, 4)
	for _, list := range [][]protocols.SigCheck{a.announcedChecks, a.unannouncedChecks} {
		for _, c := range list {
			copy(scratch, c.Message)
			ok := verify(protocols.SigCheck{Key: c.Key, Message: scratch[:len(c.Message)], Signature: c.Signature})
			r = append(r, map[bool]byte{true: 1}[ok])
		}
	}
	return r
}

func (a *verifyingApp) Rollback(v uint64) error {
	if a.failRollback {
		return errors.New("stuck")
	}
	return a.Application.Rollback(v)
}

func newVerifyingExecutor(a *verifyingApp, undo bool) (*Executor, *opCounters) {
	ops := new(opCounters)
	env := &executorEnv{auth: auth.New(auth.NewReal(7, []byte("secret")).Keys(0), "", ops.Add)}
	a.Application = micro.New(micro.Config{ReplyBytes: 8})
	return NewExecutor(env, func() protocols.Application { return a }, 1, undo, 0), ops
}

// Re-executing the requests after a checkpoint verifies no signature again and gives the same results.
func TestSnapshotAtChecksNoSignatureAgain(t *testing.T) {
	app := &verifyingApp{
		announcedChecks:   []protocols.SigCheck{{Message: []byte("one")}, {Message: []byte("two")}},
		unannouncedChecks: []protocols.SigCheck{{Message: []byte("tri")}},
	}
	x, ops := newVerifyingExecutor(app, true)
	batch := []protocols.Request{*request(0, 1), *request(1, 1)}
	known := NewPrechecked(app, batch)
	known.Answer([]int{1, 3})
	for i := range batch {
		x.Apply(&batch[i], known)
	}
	x.Apply(request(2, 1), nil)
	before, _ := x.Digest()
	checks := ops.Count[protocols.OpAppVerify]
	require.Positive(t, checks)
	_, err := x.SnapshotAt(0)
	require.NoError(t, err)
	require.Equal(t, checks, ops.Count[protocols.OpAppVerify])
	after, _ := x.Digest()
	require.Equal(t, before, after)
}

// The digest of a request was computed, and charged for, at admission.
func TestApplyDoesNotChargeForCachedDigest(t *testing.T) {
	x, ops := newVerifyingExecutor(&verifyingApp{}, true)
	r := request(0, 1)
	r.Op = make([]byte, 4096)
	r.Digest(x.env.Auth())
	admission := ops.Bytes[protocols.OpDigest]
	x.Apply(r, nil)
	require.Equal(t, admission, ops.Bytes[protocols.OpDigest])
}

// A result that is too large for a REPLY or a snapshot is replaced.
func TestResultIsBounded(t *testing.T) {
	for _, size := range []int{protocols.MaxOperation, protocols.MaxOperation + 1} {
		app := &verifyingApp{result: make([]byte, size)}
		x, _ := newVerifyingExecutor(app, false)
		got := x.Apply(request(0, 1), nil).Reply
		if size <= protocols.MaxOperation {
			require.Len(t, got, size)
		} else {
			require.Equal(t, resultTooLong, string(got))
		}
		snapshot, err := x.Snapshot()
		require.NoError(t, err)
		d, _ := x.Digest()
		require.NoError(t, x.Restore(snapshot, d))
	}
}

// A rollback that the application refuses changes nothing.
func TestRollbackIsAllOrNothing(t *testing.T) {
	app := &verifyingApp{}
	x, _ := newVerifyingExecutor(app, true)
	for ts := range 3 {
		x.Apply(request(0, ts+1), nil)
	}
	before, _ := x.Digest()
	app.failRollback = true
	require.ErrorContains(t, x.Rollback(1), "stuck")
	_, err := x.SnapshotAt(1)
	require.ErrorContains(t, err, "stuck")
	after, _ := x.Digest()
	require.Equal(t, before, after)
	app.failRollback = false
	require.NoError(t, x.Rollback(1))
	require.Equal(t, uint64(1), x.Executed())
}

// replay reaches the original state with both valid and invalid signatures, and changes nothing if the digest differs.
func TestReplayReachesDigestOrRollsBack(t *testing.T) {
	public, private, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	for _, signed := range []string{"one", "two"} {
		app := func() *verifyingApp {
			return &verifyingApp{announcedChecks: []protocols.SigCheck{{Key: [32]byte(public), Message: []byte("one"), Signature: ed25519.Sign(private, []byte(signed))}}}
		}
		batch := []protocols.Request{*request(0, 1), *request(1, 1), *request(0, 1)}
		first, _ := newVerifyingExecutor(app(), true)
		for i := range batch {
			first.Apply(&batch[i], nil)
		}
		want, _ := first.Digest()

		x, _ := newVerifyingExecutor(app(), true)
		before, _ := x.Digest()
		require.Error(t, x.replay(batch[:1], want))
		after, _ := x.Digest()
		require.Equal(t, before, after)
		require.NoError(t, x.replay(batch, want))
		after, _ = x.Digest()
		require.Equal(t, want, after)
	}
}

type panicJournal struct {
	protocols.Journal
	panics map[uint64][]protocols.Digest
}

func (j panicJournal) Panics(index uint64) []protocols.Digest { return j.panics[index] }

func (j panicJournal) RecordPanic(index uint64, d protocols.Digest) {
	j.panics[index] = append(j.panics[index], d)
}

type panickingApp struct {
	protocols.Application
	root     protocols.Digest
	panicked bool
}

func (a panickingApp) Root() protocols.Digest { return a.root }
func (a panickingApp) Panicked() bool         { return a.panicked }

func TestRecordedPanicSkipsOnlyTheSameRequestInTheSameState(t *testing.T) {
	journal := panicJournal{panics: map[uint64][]protocols.Digest{}}
	skips := func(root protocols.Digest, r *protocols.Request, panics bool) bool {
		x := newMicroExecutor(newDiskEnv(t))
		x.app = panickingApp{x.app, root, panics}
		x.UseJournal(journal)
		return string(x.Apply(r, nil).Reply) == divergence.PanicResult
	}
	require.True(t, skips(digest(1), request(0, 1), true))
	require.True(t, skips(digest(1), request(0, 1), false), "replay")
	require.False(t, skips(digest(2), request(0, 1), false), "other state")
	require.False(t, skips(digest(1), request(1, 1), false), "other request")
}

func TestRestoreLimitsTheSizeOfTheEpochRecord(t *testing.T) {
	for extra := range 2 {
		x := newExecutor(0)
		x.stateEpochRecord = make([]byte, protocols.MaxOperation+extra)
		b, err := x.Snapshot()
		require.NoError(t, err)
		want, _ := x.Digest()
		require.Equal(t, extra == 0, newExecutor(0).Restore(b, want) == nil)
	}
}

func TestDecodingSettingReproducesTheDigestOfAnyWindow(t *testing.T) {
	for window := 1; window <= 3; window++ {
		table := NewClientTable(window)
		table.Record(request(0, 1).Key(), 1, make([]byte, 100))
		decoded, err := readClientTable(reader(table.AppendTo(nil)), repliesPerClientForDecoding(window))
		require.NoError(t, err)
		require.Equal(t, table.Digest(authOf(0)), decoded.Digest(authOf(0)), "window %d", window)
	}
}
