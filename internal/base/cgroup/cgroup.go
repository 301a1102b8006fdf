// SPDX-License-Identifier: Apache-2.0

// Package cgroup reports how much CPU time and memory the control groups of this process allow. A container or a batch
// job is often limited to a part of the machine. If it uses up its CPU quota, the kernel throttles it for the rest of
// the scheduling period, which is usually 100 ms long.
package cgroup

import (
	"math"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Group is a process's control group together with its ancestors, whose limits also apply. The zero value has no
// limits.
type Group struct {
	cpuDirs []string // from the process's own group up to the visible root
	isV1    bool
	// memoryDirs is like cpuDirs, but for the memory controller, which has its own hierarchy in cgroup version 1.
	memoryDirs []string
}

// Own returns the group of this process.
func Own() Group { return find("/") }

// find locates the process's control group, using the kernel's files under root.
func find(root string) Group {
	groups, err := os.ReadFile(filepath.Join(root, "proc/self/cgroup"))
	if err != nil {
		return Group{}
	}
	mounts, err := os.ReadFile(filepath.Join(root, "proc/self/mountinfo"))
	if err != nil {
		return Group{}
	}
	var g Group
	g.cpuDirs, g.isV1 = controllerDirs(root, string(groups), string(mounts), "cpu")
	g.memoryDirs, _ = controllerDirs(root, string(groups), string(mounts), "memory")
	return g
}

// controllerDirs returns the directories of a controller, and whether they belong to version 1.
func controllerDirs(root, groups, mounts, controller string) (dirs []string, v1 bool) {
	var unified, own string // paths within the hierarchies
	for line := range strings.Lines(groups) {
		f := strings.SplitN(strings.TrimSpace(line), ":", 3)
		switch {
		case len(f) < 3:
		case f[1] == "":
			unified = f[2]
		case slices.Contains(strings.Split(f[1], ","), controller):
			own = f[2]
		}
	}
	for line := range strings.Lines(mounts) {
		// The fields are: mount ID, parent ID, device, root, mount point, options, optional fields, a dash, type, source,
		// superblock options.
		left, right, _ := strings.Cut(strings.TrimSpace(line), " - ")
		l, r := strings.Fields(left), strings.Fields(right)
		if len(l) < 5 || len(r) < 3 {
			continue
		}
		// A machine may mount both cgroup version 1 and version 2, but each controller belongs to only one version.
		switch {
		case r[0] == "cgroup" && own != "" && slices.Contains(strings.Split(r[2], ","), controller):
			return ancestorDirs(root, l[4], l[3], own), true
		case r[0] == "cgroup2" && own == "" && unified != "":
			return ancestorDirs(root, l[4], l[3], unified), false
		}
	}
	return nil, false
}

// ancestorDirs returns the directories from the group at path up to the hierarchy's mount point. The parameter top is
// the root of the mounted subtree. A container may see only that subtree, although the kernel reports path relative to
// the whole hierarchy.
func ancestorDirs(root, mounted, top, path string) (dirs []string) {
	inside, ok := strings.CutPrefix(path, strings.TrimSuffix(top, "/"))
	if !ok {
		inside = "/"
	}
	for at := filepath.Clean("/" + inside); ; at = filepath.Dir(at) {
		dirs = append(dirs, filepath.Join(root, mounted, at))
		if at == filepath.Dir(at) {
			return dirs
		}
	}
}

// cpuLimit returns the CPU limit of one directory in thousandths of a core, or false if it has none.
func (g Group) cpuLimit(dir string) (int64, bool) {
	var quota, period string
	if g.isV1 {
		quota, period = readValue(dir, "cpu.cfs_quota_us"), readValue(dir, "cpu.cfs_period_us")
	} else if f := strings.Fields(readValue(dir, "cpu.max")); len(f) == 2 {
		quota, period = f[0], f[1]
	}
	q, err := strconv.ParseInt(quota, 10, 64) // "max" and -1 mean unlimited
	p, e := strconv.ParseInt(period, 10, 64)
	if err != nil || e != nil || q <= 0 || p <= 0 || q > math.MaxInt64/1000 {
		return 0, false
	}
	return max(q*1000/p, 1), true
}

func readValue(dir, name string) string {
	data, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(data))
}

// Limit returns the group's CPU limit in thousandths of a core, and the directory that sets it. It returns 0 and "" if
// the group is unlimited.
func (g Group) Limit() (millicores int64, dir string) {
	for _, d := range g.cpuDirs {
		if m, ok := g.cpuLimit(d); ok && (dir == "" || m < millicores) {
			millicores, dir = m, d
		}
	}
	return millicores, dir
}

// Cores returns the number of cores that this process can keep busy: the machine's core count, or the control group's
// limit if that is lower. Fractions are rounded up.
func Cores() int { return Own().usableCores(runtime.NumCPU()) }

func (g Group) usableCores(machine int) int {
	if m, dir := g.Limit(); dir != "" {
		return int(min(int64(machine), (m+999)/1000))
	}
	return machine
}

// Throttling holds how often the kernel has throttled a group, and the throttled time summed over all threads.
type Throttling struct {
	Periods int64
	Time    time.Duration
}

// Throttling sums the CPU throttling counters of the group and its ancestors. It skips groups without a CPU limit.
func (g Group) Throttling() (t Throttling) {
	for _, d := range g.cpuDirs {
		if _, ok := g.cpuLimit(d); !ok {
			continue
		}
		for line := range strings.Lines(readValue(d, "cpu.stat")) {
			name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
			n, err := strconv.ParseInt(value, 10, 64)
			if err != nil {
				continue
			}
			switch name {
			case "nr_throttled":
				t.Periods += n
			case "throttled_usec":
				t.Time += time.Duration(n) * time.Microsecond
			case "throttled_time": // cgroup version 1, in ns
				t.Time += time.Duration(n)
			}
		}
	}
	return t
}

// Memory returns the lowest memory limit of the group and its ancestors in bytes, or 0 if there is none.
func (g Group) Memory() (limit int64) {
	const unlimited = 1 << 62 // without a limit, version 1 reports the largest multiple of the page size
	for _, d := range g.memoryDirs {
		for _, name := range []string{"memory.max", "memory.limit_in_bytes"} {
			if n, err := strconv.ParseInt(readValue(d, name), 10, 64); err == nil && n < unlimited && (limit == 0 || n < limit) {
				limit = n
			}
		}
	}
	return limit
}
