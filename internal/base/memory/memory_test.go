// SPDX-License-Identifier: Apache-2.0

package memory

import (
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLimits(t *testing.T) {
	const gib = 1 << 30
	board := map[string]string{
		"/proc/meminfo":     "MemTotal:  8388608 kB\nMemFree:  1024 kB\nMemAvailable:  4194304 kB\n",
		"/proc/self/status": "VmRSS:\t2097152 kB\nRssAnon:\t1048576 kB\n",
	}
	for name, c := range map[string]struct {
		files                 map[string]string
		wordBits              int
		cgroup, total, usable int64
	}{
		"no memory cgroup": {board, 64, 0, 8 * gib, 5 * gib},
		"shared board":     {board, 64, 7 * gib, 7 * gib, 5 * gib},
		"low limit":        {board, 64, 2 * gib, 2 * gib, 2 * gib},
		"excessive limit":  {board, 64, 9 * gib, 8 * gib, 5 * gib},
		"32 bits":          {board, 32, 7 * gib, 3 * gib, 3 * gib},
		"not Linux":        {nil, 64, 0, 0, 0},
	} {
		total, usable := limits(func(path string) ([]byte, error) { return []byte(c.files[path]), nil }, c.cgroup, c.wordBits)
		require.Equal(t, []int64{c.total, c.usable}, []int64{total, usable}, name)
	}
}

func TestLiveCountsReachableObjects(t *testing.T) {
	state := make([]byte, 32<<20)
	runtime.GC()
	require.Greater(t, Live(), int64(len(state)))
	runtime.KeepAlive(state)
}
