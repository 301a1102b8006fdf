// SPDX-License-Identifier: Apache-2.0

package batcher

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/contract/bundle"
)

// pacedFixture is a fixture with an interval. Its first request has committed one millisecond after it was sent.
type pacedFixture struct {
	*fixture
	interval time.Duration
	timers   []time.Duration
}

func newPacedFixture(t *testing.T) *pacedFixture {
	f := &pacedFixture{interval: 100 * time.Millisecond}
	f.fixture = newFixture(t, Config{
		Interval: func() time.Duration { return f.interval },
		SetTimer: func(d time.Duration) { f.timers = append(f.timers, d) },
	})
	f.requireInFlight(1)
	f.commit(0, 1)
	return f
}

func (f *pacedFixture) fireTimerAfter(d time.Duration) {
	f.now = f.now.Add(d)
	f.OnTimer(f.now)
}

func TestIntervalCollectsOperationsInOneBundle(t *testing.T) {
	f := newPacedFixture(t)
	f.submit(1)
	f.submit(largeBundleCount - 2)
	f.requireInFlight()
	require.Equal(t, []time.Duration{99 * time.Millisecond}, f.timers)
	f.fireTimerAfter(99 * time.Millisecond)
	f.requireInFlight(largeBundleCount - 1)
	f.commit(0, 1)
	require.Len(t, f.timers, 1, "an empty queue needs no timer")

	f.now = f.now.Add(f.interval)
	f.submit(1)
	f.requireInFlight(1)
}

func TestUrgentAndLargeBundlesSkipTheInterval(t *testing.T) {
	add := func(s Submission) func(*pacedFixture) {
		return func(f *pacedFixture) {
			require.NoError(f.t, f.Add(s))
			f.Flush(f.now)
		}
	}
	for name, c := range map[string]struct {
		event func(*pacedFixture)
		want  []int
	}{
		"clock tick":       {func(f *pacedFixture) { f.submitTick() }, []int{2}},
		"separate request": {add(Submission{Op: []byte("a"), Alone: true}), []int{1, 1}},
		"many bytes":       {add(Submission{Op: make([]byte, largeBundleBytes)}), []int{2}},
		"many operations":  {func(f *pacedFixture) { f.submit(largeBundleCount - 1) }, []int{largeBundleCount}},
		"overload": {
			func(f *pacedFixture) { f.submit(4000) }, slices.Repeat([]int{bundle.MaxTransactions / WindowSize}, WindowSize),
		},
		"no bundles": {func(f *pacedFixture) { f.bundling = false; f.submit(1) }, []int{1, 1}},
		"turned off": {func(f *pacedFixture) { f.interval = 0; f.submit(1) }, []int{2}},
	} {
		t.Run(name, func(t *testing.T) {
			f := newPacedFixture(t)
			f.submit(1)
			f.requireInFlight()
			c.event(f)
			f.requireInFlight(c.want...)
		})
	}
}

func TestIntervalRestartsWithEveryRequest(t *testing.T) {
	f := newPacedFixture(t)
	f.submit(1)
	f.now = f.now.Add(59 * time.Millisecond)
	f.submitTick()
	f.commit(0, 1)
	f.submit(3)
	f.fireTimerAfter(39 * time.Millisecond)
	f.requireInFlight()
	require.Equal(t, []time.Duration{99 * time.Millisecond, 60 * time.Millisecond}, f.timers)
	f.fireTimerAfter(60 * time.Millisecond)
	f.requireInFlight(3)
}
