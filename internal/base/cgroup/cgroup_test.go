// SPDX-License-Identifier: Apache-2.0

package cgroup

import (
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"
	"time"

	"github.com/stretchr/testify/require"
)

const (
	mountV2          = "30 23 0:26 / /sys/fs/cgroup rw,nosuid - cgroup2 cgroup2 rw,nsdelegate\n"
	mountV1          = "31 30 0:27 / /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory\n33 30 0:29 / /sys/fs/cgroup/cpu,cpuacct rw,nosuid - cgroup cgroup rw,cpu,cpuacct\n"
	mountInContainer = "33 30 0:29 /docker/ab /sys/fs/cgroup/cpu ro - cgroup cgroup rw,cpu\n"
)

// The limits come from the process's group and its ancestors, wherever the hierarchy is mounted.
func TestLimits(t *testing.T) {
	type want struct {
		millicores int64
		cores      int // usable cores on a machine with 8
		throttled  Throttling
	}
	for name, test := range map[string]struct {
		files map[string]string
		want  want
	}{
		"nothing": {nil, want{cores: 8}},
		"version 2 without limits": {map[string]string{
			"proc/self/cgroup": "0::/user\n", "proc/self/mountinfo": mountV2,
			"sys/fs/cgroup/user/cpu.max": "max 100000\n", "sys/fs/cgroup/user/cpu.stat": "nr_throttled 5\nthrottled_usec 5\n",
		}, want{cores: 8}},
		"version 2, an ancestor has a lower limit": {map[string]string{
			"proc/self/cgroup": "0::/batch/job/task\n", "proc/self/mountinfo": mountV2,
			"sys/fs/cgroup/batch/job/task/cpu.max":  "max 100000\n",
			"sys/fs/cgroup/batch/job/cpu.max":       "150000 100000\n",
			"sys/fs/cgroup/batch/job/cpu.stat":      "usage_usec 99\nnr_periods 40\nnr_throttled 3\nthrottled_usec 250000\n",
			"sys/fs/cgroup/batch/cpu.max":           "400000 100000\n",
			"sys/fs/cgroup/batch/cpu.stat":          "nr_throttled 1\nthrottled_usec 1000\n",
			"sys/fs/cgroup/another/cpu.max":         "1000 100000\n",
			"sys/fs/cgroup/batch/job/task/cpu.stat": "nr_throttled 9\n",
		}, want{1500, 2, Throttling{4, 251 * time.Millisecond}}},
		"version 2 in a container": {map[string]string{
			"proc/self/cgroup": "0::/\n", "proc/self/mountinfo": mountV2, "sys/fs/cgroup/cpu.max": "50000 100000\n",
		}, want{500, 1, Throttling{}}},
		"more than the machine has": {map[string]string{
			"proc/self/cgroup": "0::/\n", "proc/self/mountinfo": mountV2, "sys/fs/cgroup/cpu.max": "6400000 100000\n",
		}, want{64000, 8, Throttling{}}},
		"version 1 beside an empty version 2": {map[string]string{
			"proc/self/cgroup": "4:memory:/m\n3:cpu,cpuacct:/a/b\n0::/x\n", "proc/self/mountinfo": mountV2 + mountV1,
			"sys/fs/cgroup/x/cpu.max":                           "1000 100000\n",
			"sys/fs/cgroup/cpu,cpuacct/a/b/cpu.cfs_quota_us":    "-1\n",
			"sys/fs/cgroup/cpu,cpuacct/a/b/cpu.cfs_period_us":   "100000\n",
			"sys/fs/cgroup/cpu,cpuacct/a/cpu.cfs_quota_us":      "20000\n",
			"sys/fs/cgroup/cpu,cpuacct/a/cpu.cfs_period_us":     "10000\n",
			"sys/fs/cgroup/cpu,cpuacct/a/cpu.stat":              "nr_periods 9\nnr_throttled 2\nthrottled_time 3000000\n",
			"sys/fs/cgroup/cpu,cpuacct/unseen/cpu.cfs_quota_us": "1\n",
		}, want{2000, 2, Throttling{2, 3 * time.Millisecond}}},
		"version 1 in a container that is told the whole path": {map[string]string{
			"proc/self/cgroup": "3:cpu:/docker/ab\n", "proc/self/mountinfo": mountInContainer,
			"sys/fs/cgroup/cpu/cpu.cfs_quota_us": "300000\n", "sys/fs/cgroup/cpu/cpu.cfs_period_us": "100000\n",
		}, want{3000, 3, Throttling{}}},
		"malformed files set no limit": {map[string]string{
			"proc/self/cgroup": "0::/\nx\n", "proc/self/mountinfo": "x\n" + mountV2, "sys/fs/cgroup/cpu.max": "many 0\n",
		}, want{cores: 8}},
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			for path, text := range test.files {
				path = filepath.Join(root, path)
				require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
				require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
			}
			g := find(root)
			millicores, dir := g.Limit()
			require.Equal(t, test.want, want{millicores, g.usableCores(8), g.Throttling()})
			require.Equal(t, millicores > 0, dir != "")
		})
	}
}

func TestMemoryIsTheLowestLimit(t *testing.T) {
	var g Group
	for _, c := range []struct {
		text string
		want int64
	}{{"max\n", 0}, {"4096\n", 4096}, {"1024\n", 1024}, {"2048\n", 1024}} {
		dir := t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(dir, "memory.max"), []byte(c.text), 0o600))
		g.memoryDirs = append(g.memoryDirs, dir)
		require.Equal(t, c.want, g.Memory())
	}
}

func TestMemoryFollowsItsOwnHierarchy(t *testing.T) {
	for groups, want := range map[string]int64{
		"4:memory:/job/step\n3:cpu,cpuacct:/\n": 2048, "4:memory:/\n0::/job\n": 0, "0::/job\n": 1024,
	} {
		root := t.TempDir()
		require.NoError(t, os.CopyFS(root, fstest.MapFS{
			"proc/self/cgroup":                               {Data: []byte(groups)},
			"proc/self/mountinfo":                            {Data: []byte(mountV2 + mountV1)},
			"sys/fs/cgroup/job/memory.max":                   {Data: []byte("1024\n")},
			"sys/fs/cgroup/memory/memory.limit_in_bytes":     {Data: []byte("9223372036854771712\n")},
			"sys/fs/cgroup/memory/job/memory.limit_in_bytes": {Data: []byte("2048\n")},
		}))
		require.Equal(t, want, find(root).Memory(), groups)
	}
}
