// SPDX-License-Identifier: Apache-2.0

package node

import (
	"context"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// fakeHost is a host whose lanes and disk a test can stall.
type fakeHost struct {
	mu                sync.Mutex
	connectedPeers    int
	pendingLaneProbes []func() // probes that wait for a lane
	pendingDiskProbes []func() // probes that wait for the disk
	lanesStalled      bool
	diskStalled       bool
	heights           []uint64
}

func (b *fakeHost) Responsive() int { return b.connectedPeers }

func (b *fakeHost) Probe(answered, written func()) {
	b.set(func() {
		b.pendingLaneProbes = append(b.pendingLaneProbes, answered)
		if written != nil {
			b.pendingDiskProbes = append(b.pendingDiskProbes, written)
		}
	})
}

// set applies a change, and then answers the probes that are not stalled.
func (b *fakeHost) set(change func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	change()
	if !b.lanesStalled {
		for _, f := range b.pendingLaneProbes {
			f()
		}
		b.pendingLaneProbes = nil
	}
	if !b.lanesStalled && !b.diskStalled {
		for _, f := range b.pendingDiskProbes {
			f()
		}
		b.pendingDiskProbes = nil
	}
}

func (b *fakeHost) Heights() []uint64 { return b.heights }

// hostWithoutHeights hides the Heights method of a host.
type hostWithoutHeights struct{ probedHost }

// startHealth starts the health checks of replica 0 of n, at the given height.
func startHealth(t *testing.T, model protocols.FaultModel, n, f int, h probedHost, height uint64) *healthChecker {
	e := &protocols.Entry{FaultModel: model}
	s := newViewTracker(e)
	s.observe(&protocols.Event{Kind: protocols.EventNewView})
	at := new(atomic.Uint64)
	at.Store(height)
	var of atomic.Pointer[epochInfo]
	of.Store(&epochInfo{n: n, f: f, quorum: Quorum(e, n, f)})
	x := newHealthChecker(e, &protocols.Config{N: n, F: f}, h, s, at, &of)
	ctx, cancel := context.WithCancel(context.Background())
	t.Cleanup(cancel)
	x.isUp.Store(true)
	go x.watch(ctx)
	synctest.Wait()
	return x
}

// The response distinguishes a replica that is up from a replica that may still fail to start.
func TestStarting(t *testing.T) {
	x := &healthChecker{}
	for _, want := range []string{Starting, "ok"} {
		w := httptest.NewRecorder()
		x.handler("ok", x.checkAlive)(w, nil)
		require.Equal(t, http.StatusOK, w.Code)
		require.Equal(t, want+"\n", w.Body.String())
		x.isUp.Store(true)
	}
}

// The Alive check depends only on the lanes, not on peers or views.
func TestAlive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &fakeHost{lanesStalled: true}
		x := startHealth(t, protocols.Byzantine, 4, 1, b, 0)
		time.Sleep(time.Hour)
		require.NoError(t, x.checkAlive(), "it reads its log")
		require.ErrorContains(t, x.checkReady(), "starting")
		b.set(func() { b.lanesStalled = false })
		time.Sleep(time.Hour)
		require.NoError(t, x.checkAlive())
		require.ErrorContains(t, x.checkReady(), "connected to 0 other replicas that respond; a quorum needs 2")
		b.set(func() { b.lanesStalled = true })
		time.Sleep(probeTimeout - probeInterval)
		require.NoError(t, x.checkAlive())
		time.Sleep(3 * probeInterval)
		require.ErrorContains(t, x.checkAlive(), "a lane has not responded for 1")
		require.Error(t, x.checkReady())
		b.set(func() { require.Len(t, b.pendingLaneProbes, 1, "one probe is enough") })
	})
}

func TestReady(t *testing.T) {
	for _, tc := range []struct {
		model protocols.FaultModel
		n, f  int
		needs int
	}{
		{protocols.Byzantine, 4, 1, 2},
		{protocols.Byzantine, 5, 1, 3},
		{protocols.Byzantine, 7, 2, 4},
		{protocols.Byzantine, 1, 0, 0},
		{protocols.CrossFault, 3, 1, 1},
		{protocols.Crash, 5, 2, 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := &fakeHost{connectedPeers: tc.needs}
			x := startHealth(t, tc.model, tc.n, tc.f, b, 0)
			require.NoError(t, x.checkReady())
			b.connectedPeers--
			require.ErrorContains(t, x.checkReady(), "connected to")
		})
	}
	synctest.Test(t, func(t *testing.T) {
		b := &fakeHost{connectedPeers: 3}
		x := startHealth(t, protocols.Byzantine, 4, 1, b, 0)
		b.set(func() { b.diskStalled = true })
		time.Sleep(probeTimeout + 2*probeInterval)
		require.ErrorContains(t, x.checkReady(), "the log has not been written for 1")
		require.NoError(t, x.checkAlive())
		b.set(func() {
			require.Len(t, b.pendingDiskProbes, 1)
			b.diskStalled = false
		})
		require.NoError(t, x.checkReady())
		x.views.observe(&protocols.Event{Kind: protocols.EventViewChange, View: 1})
		require.ErrorContains(t, x.checkReady(), "not participating in a view")
		x.views.observe(&protocols.Event{Kind: protocols.EventNewView, View: 1})
		require.NoError(t, x.checkReady())
		x.isUp.Store(false)
		require.ErrorContains(t, x.checkReady(), "starting or stopping")
	})
}

func TestCaughtUp(t *testing.T) {
	for _, tc := range []struct {
		name    string
		own     uint64
		heights []uint64
		want    string // "" if the check passes
	}{
		{"with the others", 1000, []uint64{0, 1000, 1001, 1002}, ""},
		{"an interval behind", 1000, []uint64{0, 5000, 1128, 900}, ""},
		{"further behind", 1000, []uint64{0, 1129, 1129, 0}, "has executed 1000 requests, but 2 peers have executed 1129"},
		{"its own height is ignored", 1000, []uint64{9000, 9000, 1000, 1000}, ""},
		{"one peer has reported", 1000, []uint64{0, 1000, 0, 0}, "2 peers have not reported their height yet"},
		{"new to a cluster that ran", 0, []uint64{0, 500, 500, 500}, "has executed 0 requests"},
		{"no reports yet", 0, []uint64{0, 0, 0, 0}, "have not reported"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := &fakeHost{connectedPeers: 3, heights: tc.heights}
				x := startHealth(t, protocols.Byzantine, 4, 1, b, tc.own)
				if tc.want == "" {
					require.NoError(t, x.checkCaughtUp())
				} else {
					require.ErrorContains(t, x.checkCaughtUp(), tc.want)
				}
				b.connectedPeers = 1
				require.ErrorContains(t, x.checkCaughtUp(), "connected to 1", "it is not even ready")
			})
		})
	}
	// With f of 2f+1 replicas down, the remaining peers suffice for the check.
	for _, tc := range []struct {
		model   protocols.FaultModel
		f       int
		heights []uint64
	}{{protocols.Crash, 1, []uint64{0, 1000, 0}}, {protocols.CrossFault, 2, []uint64{0, 0, 1000, 1000, 0}}} {
		synctest.Test(t, func(t *testing.T) {
			b := &fakeHost{connectedPeers: tc.f, heights: tc.heights}
			require.NoError(t, startHealth(t, tc.model, 2*tc.f+1, tc.f, b, 1000).checkCaughtUp())
			require.ErrorContains(t, startHealth(t, tc.model, 2*tc.f+1, tc.f, b, 9).checkCaughtUp(),
				"has executed 9 requests")
		})
	}
	synctest.Test(t, func(t *testing.T) {
		b := &fakeHost{connectedPeers: 3, heights: make([]uint64, 4)}
		x := startHealth(t, protocols.Byzantine, 4, 1, b, 0)
		x.views.recordBoot(protocols.Fresh)
		require.Empty(t, x.lagReason(), "a new cluster has nothing to catch up with")
		x.views.recordBoot(protocols.Recovered)
		x.views.observe(&protocols.Event{Kind: protocols.EventNewView})
		require.Equal(t, "2 peers have not reported their height yet", x.lagReason(),
			"its log may hold more than it has executed")
		time.Sleep(probeTimeout)
		require.NoError(t, x.checkCaughtUp(), "no replica has executed anything")
		require.Empty(t, x.lagReason())
		x.views.recordBoot(protocols.Fresh)
		b.heights = []uint64{0, 500, 500, 500}
		require.Contains(t, x.lagReason(), "has executed 0 requests", "new to a cluster that ran")
		x = startHealth(t, protocols.Byzantine, 4, 1, hostWithoutHeights{b}, 0)
		require.ErrorContains(t, x.checkCaughtUp(), "does not track the heights of its peers")
	})
}

func TestQuorumFollowsTheRegistryEntry(t *testing.T) {
	require.Equal(t, 6, Quorum(&protocols.Entry{FaultModel: protocols.Crash}, 11, 2))
	e := &protocols.Entry{FaultModel: protocols.Byzantine}
	require.Equal(t, 7, Quorum(e, 11, 2))
	e.Quorum = func(n, f int) int { return n - f }
	require.Equal(t, 9, Quorum(e, 11, 2))
}
