// SPDX-License-Identifier: Apache-2.0

// Package cgroup reports how much CPU time and memory the control groups of this process allow. A container or a job
// of a batch system often has less than the machine, and the kernel then throttles its processes for the rest of a period,
// usually 100 ms.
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

// Group is the control group of a process with those above it, which limit it too. The zero
// value limits nothing.
type Group struct {
	dirs []string // from its own up to the root that is visible
	v1   bool
	// memoryDirs is like dirs for the memory controller, which has its own hierarchy in version 1.
	memoryDirs []string
}

// Own returns the group of this process.
func Own() Group { return find("/") }

// find reads the files of the kernel below root.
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
	g.dirs, g.v1 = hierarchy(root, string(groups), string(mounts), "cpu")
	g.memoryDirs, _ = hierarchy(root, string(groups), string(mounts), "memory")
	return g
}

// hierarchy returns the directories of a controller, and whether they belong to version 1.
func hierarchy(root, groups, mounts, controller string) (dirs []string, v1 bool) {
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
		// Number, parent, device, root, where, options and more, a dash, type, source, options.
		left, right, _ := strings.Cut(strings.TrimSpace(line), " - ")
		l, r := strings.Fields(left), strings.Fields(right)
		if len(l) < 5 || len(r) < 3 {
			continue
		}
		// A machine may have both hierarchies; a controller belongs to one.
		switch {
		case r[0] == "cgroup" && own != "" && slices.Contains(strings.Split(r[2], ","), controller):
			return above(root, l[4], l[3], own), true
		case r[0] == "cgroup2" && own == "" && unified != "":
			return above(root, l[4], l[3], unified), false
		}
	}
	return nil, false
}

// above returns the folders from a group up to where the hierarchy is mounted. A container may
// see a part of the hierarchy only, top, and yet be told its path in the whole.
func above(root, mounted, top, path string) (dirs []string) {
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

// limit returns the limit of one folder in thousandths of a core, or false if it has none.
func (g Group) limit(dir string) (int64, bool) {
	var quota, period string
	if g.v1 {
		quota, period = word(dir, "cpu.cfs_quota_us"), word(dir, "cpu.cfs_period_us")
	} else if f := strings.Fields(word(dir, "cpu.max")); len(f) == 2 {
		quota, period = f[0], f[1]
	}
	q, err := strconv.ParseInt(quota, 10, 64) // "max" and -1 are no limit
	p, e := strconv.ParseInt(period, 10, 64)
	if err != nil || e != nil || q <= 0 || p <= 0 || q > math.MaxInt64/1000 {
		return 0, false
	}
	return max(q*1000/p, 1), true
}

func word(dir, name string) string {
	data, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(data))
}

// Limit returns how much of the machine the group may use, in thousandths of a core, and the folder
// that says so; 0 and "" are no limit.
func (g Group) Limit() (millicores int64, dir string) {
	for _, d := range g.dirs {
		if m, ok := g.limit(d); ok && (dir == "" || m < millicores) {
			millicores, dir = m, d
		}
	}
	return millicores, dir
}

// Cores returns how many cores this process can keep busy: those of the machine, or fewer if a
// control group leaves it less. A part of a core counts as one.
func Cores() int { return Own().cores(runtime.NumCPU()) }

func (g Group) cores(machine int) int {
	if m, dir := g.Limit(); dir != "" {
		return int(min(int64(machine), (m+999)/1000))
	}
	return machine
}

// Throttling is how often, and for how long in all threads together, the limits of a group stopped
// it so far.
type Throttling struct {
	Periods int64
	Time    time.Duration
}

// Throttling reads the counters of the group and of those above it that have a limit.
func (g Group) Throttling() (t Throttling) {
	for _, d := range g.dirs {
		if _, ok := g.limit(d); !ok {
			continue
		}
		for line := range strings.Lines(word(d, "cpu.stat")) {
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
			case "throttled_time": // of version 1, in ns
				t.Time += time.Duration(n)
			}
		}
	}
	return t
}

// Memory returns the lowest memory limit of the group and its ancestors in bytes, or 0 if there is none.
func (g Group) Memory() (limit int64) {
	const unlimited = 1 << 62 // version 1 reports the largest multiple of the page size
	for _, d := range g.memoryDirs {
		for _, name := range []string{"memory.max", "memory.limit_in_bytes"} {
			if n, err := strconv.ParseInt(word(d, name), 10, 64); err == nil && n < unlimited && (limit == 0 || n < limit) {
				limit = n
			}
		}
	}
	return limit
}
