// SPDX-License-Identifier: Apache-2.0

package gcpacer

import (
	"context"
	"runtime"
	"runtime/debug"
	"testing"

	"github.com/stretchr/testify/require"
)

// A small heap is collected rarely, and a large heap at Go's default ratio.
func TestGCPercent(t *testing.T) {
	for _, tc := range []struct {
		alive uint64
		want  int
	}{{0, 400}, {1 << 20, 400}, {16 << 20, 400}, {32 << 20, 200}, {64 << 20, 100}, {1 << 40, 100}} {
		require.Equal(t, tc.want, gcPercent(tc.alive), "%d bytes alive", tc.alive)
	}
}

func TestRunFollowsTheLiveHeap(t *testing.T) {
	t.Setenv("GOGC", "")
	before := debug.SetGCPercent(123)
	defer debug.SetGCPercent(before)
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	large := make([]byte, 40<<20)
	for i := range large {
		large[i] = 1
	}
	Run(ctx)
	set := debug.SetGCPercent(123)
	runtime.KeepAlive(large)
	require.GreaterOrEqual(t, set, 100)
	require.Less(t, set, 161, "%d bytes are alive", len(large))
}

// Memory is released once after a period of work, and not again while the process stays idle.
func TestIdleDetectorReleasesMemoryOnce(t *testing.T) {
	var r idleDetector
	for i, tc := range []struct {
		allocated uint64
		want      bool
	}{{100 << 20, false}, {200 << 20, false}, {200<<20 + 1000, true}, {200<<20 + 2000, false}, {300 << 20, false}, {300 << 20, true}, {300 << 20, false}} {
		require.Equal(t, tc.want, r.observe(tc.allocated, 0), "observation %d", i)
	}
}

func TestLightLoadRarelyCollectsALargeHeap(t *testing.T) {
	const alive = 1 << 30
	var r idleDetector
	collections := 0
	for allocated := uint64(0); allocated < alive; allocated += maxIdleAllocBytes / 2 {
		if r.observe(allocated, alive) {
			collections++
		}
	}
	require.InDelta(t, minGarbageDivisor, collections, 1)
}
