// SPDX-License-Identifier: Apache-2.0

package heap

import (
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestFloorReducesCollections allocates garbage while the live heap is small.
func TestFloorReducesCollections(t *testing.T) {
	var kept []byte
	collections := func() uint32 {
		runtime.GC()
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for range 2000 {
			kept = make([]byte, 64<<10) // 125 MiB in all
		}
		runtime.ReadMemStats(&after)
		return after.NumGC - before.NumGC
	}
	without := collections()
	release := Floor()
	with := collections()
	release()
	require.Less(t, with, without)
	require.NotEmpty(t, kept)
}
