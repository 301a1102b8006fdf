// SPDX-License-Identifier: Apache-2.0

package batcher

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/contract/bundle"
	"github.com/edgebft/edgebft/protocols"
)

// fixture is a batcher with ten senders. Its ledger returns each operation as its result.
type fixture struct {
	*Batcher
	protocols.Env
	t           *testing.T
	now         protocols.Time
	bundling    bool
	requests    [10][][]byte // operations in flight, by sender
	resultCount int
	errs        []error
	tickResults []string
}

func (f *fixture) Now() protocols.Time { return f.now }

func (f *fixture) Complete(c protocols.Completion) {
	f.tickResults = append(f.tickResults, string(c.Result))
}

// newFixture returns a batcher whose first request is in flight.
func newFixture(t *testing.T, c Config) *fixture {
	f := &fixture{t: t, bundling: true}
	c.CanBundle = func() bool { return f.bundling }
	f.Batcher = New(c)
	for i := range f.requests {
		f.AddSender(func(op []byte) {
			ops, ok := bundle.Decode(op)
			if require.Equal(t, bundle.Is(op), ok); !ok {
				ops = [][]byte{op}
			}
			f.requests[i] = ops
		})
	}
	f.submit(1)
	return f
}

func (f *fixture) submit(count int) {
	for range count {
		op := fmt.Append(nil, f.Added())
		require.NoError(f.t, f.Add(Submission{Op: op, OnResult: func(result []byte, err error) {
			if err != nil {
				f.errs = append(f.errs, err)
				return
			}
			require.Equal(f.t, op, result)
			f.resultCount++
		}}))
	}
	f.Flush(f.now)
}

func (f *fixture) commit(sender int, view uint64) {
	var result []byte
	for _, op := range f.requests[sender] {
		result = bundle.AppendResult(result, op)
	}
	if len(f.requests[sender]) == 1 {
		result = f.requests[sender][0]
	}
	f.requests[sender], f.now = nil, f.now.Add(time.Millisecond)
	f.senders[sender].Complete(f.now, protocols.Completion{View: view, Result: result}, nil)
}

func (f *fixture) submitTick() {
	c := f.TickClient()
	c.Start(f, protocols.Boot{})
	c.Invoke(1, []byte("tick"))
}

func (f *fixture) requireInFlight(want ...int) {
	f.t.Helper()
	var sizes []int
	for _, ops := range f.requests {
		if len(ops) > 0 {
			sizes = append(sizes, len(ops))
		}
	}
	require.Equal(f.t, want, sizes)
}

var quorumConfig = Config{Instances: []string{"quorum", "backup"}}

func TestBacklogIsDivided(t *testing.T) {
	for _, c := range []struct {
		queued int
		view   uint64
		want   []int
	}{
		{2, 1, []int{2}},
		{63, 1, []int{63}},
		{400, 1, slices.Repeat([]int{50}, 8)},
		{4000, 1, slices.Repeat([]int{128}, 8)},
		{4000, 2, []int{1024}},
	} {
		f := newFixture(t, quorumConfig)
		f.submit(c.queued)
		f.commit(0, c.view)
		f.requireInFlight(c.want...)
		for i := 0; f.window.InFlight() > 0; i = (i + 1) % WindowSize {
			if f.requests[i] != nil {
				f.commit(i, c.view)
			}
		}
		require.Equal(t, c.queued+1, f.resultCount)
		require.Zero(t, f.queuedBytes)
	}
}

func TestLightLoadDoesNotWait(t *testing.T) {
	f := newFixture(t, Config{})
	f.commit(0, 0)
	for range 3 {
		f.submit(1)
	}
	f.requireInFlight(1, 1, 1)
}

func TestBundlingStartsWhenTheLedgerAllowsIt(t *testing.T) {
	f := newFixture(t, Config{})
	f.bundling = false
	f.submit(29)
	f.requireInFlight(1, 1, 1, 1, 1, 1, 1, 1, 1, 1)
	f.bundling = true
	f.commit(9, 0)
	f.commit(0, 0)
	f.requireInFlight(20, 1, 1, 1, 1, 1, 1, 1, 1)
}

func TestTickLeadsTheNextBundleOfAFullQueue(t *testing.T) {
	f := newFixture(t, quorumConfig)
	f.submit(MaxQueued)
	require.ErrorIs(t, f.Add(Submission{Op: []byte{1}}), ErrFull)
	f.submitTick()
	f.requireInFlight(1)
	f.commit(0, 2)
	require.Equal(t, "tick", string(f.requests[0][0]))
	f.commit(0, 2)
	require.Equal(t, []string{"tick"}, f.tickResults)
}

func TestExpiredOperationsFreeTheQueue(t *testing.T) {
	f, expired := newFixture(t, Config{}), false
	large := Submission{Op: make([]byte, MaxQueuedBytes/256), Expired: func() bool { return expired }}
	for range 256 {
		require.NoError(t, f.Add(large))
	}
	require.ErrorIs(t, f.Add(large), ErrFull)
	f.submitTick()
	expired = true
	f.submit(1)
	require.NoError(t, f.Add(large))
	f.submit(1)
	f.commit(0, 0)
	f.requireInFlight(3)
}

func TestBundlesEndAtReadsAndAtTheSizeLimit(t *testing.T) {
	f, half, read := newFixture(t, quorumConfig), make([]byte, bundle.MaxBytes/2), []byte("BFTMKT/read/v1")
	for _, op := range [][]byte{half, half, {1}, {2}, {3}, read, {4}, {5}} {
		require.NoError(t, f.Add(Submission{Op: op}))
	}
	for _, size := range []int{2, 3, 1, 2} {
		f.commit(0, 2)
		f.requireInFlight(size)
	}
}

func TestWindowReopensAfterAReconfiguration(t *testing.T) {
	f := newFixture(t, quorumConfig)
	f.commit(0, 4)
	f.submit(1)
	f.submit(400)
	f.commit(0, 1)
	f.requireInFlight(50, 50, 50, 50, 50, 50, 50, 50)
}

func TestForwardedRequestsFailIndependently(t *testing.T) {
	f, refusal := newFixture(t, Config{Forwarded: true}), errors.New("refused")
	f.now = f.now.Add(time.Minute)
	f.submit(2)
	f.submit(2)
	f.requireInFlight(1, 2, 2)
	f.senders[1].Complete(f.now, protocols.Completion{}, refusal)
	f.senders[2].Complete(f.now, protocols.Completion{Result: []byte{0, 101}}, nil)
	require.Equal(t, []error{refusal, refusal, errMalformedReply, errMalformedReply}, f.errs)
	f.submit(40)
	f.submit(1)
	f.requireInFlight(1, 40, 1)
}

func TestBurstAfterHeavyLoadDoesNotTakeAllSenders(t *testing.T) {
	f := newFixture(t, Config{})
	f.submit(1024)
	f.commit(0, 0)
	for i := range WindowSize {
		f.commit(i, 0)
	}
	for range 100 {
		f.submit(1)
	}
	f.requireInFlight(1, 81)
}

func TestFullTimeCountsOnlyABacklogBeyondTheWindow(t *testing.T) {
	for name, c := range map[string]struct {
		queued             int
		doubled, unbundled bool
		inFlight           int
		want               time.Duration
	}{
		"small bundles":      {queued: 403, inFlight: 400},
		"exactly full":       {queued: 1024, inFlight: 1024},
		"beyond the window":  {queued: 1025, inFlight: 1024, want: time.Second},
		"doubled":            {queued: 1280, doubled: true, inFlight: 1280},
		"beyond the doubled": {queued: 4000, doubled: true, inFlight: 2048, want: time.Second},
		"unbundled":          {queued: 11, unbundled: true, inFlight: 10, want: time.Second},
	} {
		f := newFixture(t, Config{})
		for range 2 * WindowSize {
			f.AddSender(func([]byte) {})
		}
		if c.doubled {
			f.DoubleWindow()
		}
		if c.unbundled {
			f.bundling, f.senders = false, f.senders[:10]
		}
		f.commit(0, 1)
		f.submit(c.queued)
		require.InDelta(t, c.inFlight, f.window.InFlight(), 3, name)
		f.Flush(f.now.Add(time.Second))
		require.Equal(t, c.want, f.FullTime(), name)
	}
}
