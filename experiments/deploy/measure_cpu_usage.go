// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"fmt"
	"os"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/internal/system/cgroup"
)

// tick is the time unit of /proc/stat on all Linux architectures.
const tick = 10 * time.Millisecond

// busyCPUTime returns the total busy time of all cores since boot, in ns, or false if the system does not report it.
func busyCPUTime() (int64, bool) {
	data, err := os.ReadFile("/proc/stat")
	if err != nil {
		return 0, false
	}
	line, _, _ := strings.Cut(string(data), "\n")
	f := strings.Fields(line)
	if len(f) < 9 || f[0] != "cpu" {
		return 0, false
	}
	sum := int64(0)
	for i, text := range f[1:9] {
		if i == 3 || i == 4 { // idle, waiting for a disk
			continue
		}
		v, err := strconv.ParseInt(text, 10, 64)
		if err != nil {
			return 0, false
		}
		sum += v
	}
	return sum * int64(tick), true
}

// machineTime is a snapshot of the CPU time used by the whole machine and by the run's processes.
type machineTime struct {
	at    time.Time
	all   int64
	known bool
	own   int64 // this process
	run   int64 // this process and the local replicas

	limit      int64 // the control group's CPU limit in thousandths of a core; 0 means none
	throttling cgroup.Throttling
}

func (w *monitor) machineTime(c []node.Counters) machineTime {
	group := cgroup.Own()
	m := machineTime{at: time.Now(), own: node.CPUTime(), throttling: group.Throttling()}
	m.limit, _ = group.Limit()
	m.all, m.known = busyCPUTime()
	m.run = m.own
	for i := range c {
		if !w.replicas[i].remote {
			m.run += c[i].CPU
		}
	}
	return m
}

// reportCPUUsage fills in the machine's CPU load between two snapshots, and the share of the cores that was available
// to the run. Replicas started by this program share its control group.
func reportCPUUsage(r *result.Result, x *result.Real, a, b *machineTime) {
	window := int64(b.at.Sub(a.at))
	machine := window * int64(runtime.NumCPU())
	if machine <= 0 {
		return
	}
	available := machine
	if b.limit > 0 && b.limit < int64(runtime.NumCPU())*1000 {
		available = max(window/1000*b.limit, 1)
		r.Labels = append(r.Labels, fmt.Sprintf("a control group leaves %d.%02d of %d cores", b.limit/1000, b.limit%1000/10, runtime.NumCPU()))
	}
	r.Validity.GeneratorCPUPermille = int((b.own - a.own) * 1000 / available)
	if a.known && b.known {
		x.HostPermille = int(min((b.all-a.all)*1000/machine, 1000))
		x.OthersPermille = int(max(b.all-a.all-(b.run-a.run), 0) * 1000 / machine)
		r.Validity.Bottleneck, r.Validity.BottleneckPermille = "cpu", x.HostPermille
		if available < machine {
			r.Validity.BottleneckPermille = int(min((b.run-a.run)*1000/available, 1000))
		}
	}
	if n := b.throttling.Periods - a.throttling.Periods; n > 0 {
		r.Validity.Valid = false
		r.Validity.Reasons = append(r.Validity.Reasons, fmt.Sprintf(
			"a control group stopped the processes in %d periods of the window, for %v in all threads together; none is allowed: raise its limit (cpu.max, or --cpus of the container), or lower the load",
			n, (b.throttling.Time-a.throttling.Time).Round(time.Millisecond)))
	}
}
