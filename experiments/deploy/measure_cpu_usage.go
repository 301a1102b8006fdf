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
	"github.com/edgebft/edgebft/internal/base/cgroup"
)

// procStatTick is the time unit of /proc/stat on all Linux architectures.
const procStatTick = 10 * time.Millisecond

// busyCPUNanos returns the total busy time of all cores since boot, in ns, or false if the system does not report it.
func busyCPUNanos() (int64, bool) {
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
		if i == 3 || i == 4 { // the idle and iowait columns
			continue
		}
		v, err := strconv.ParseInt(text, 10, 64)
		if err != nil {
			return 0, false
		}
		sum += v
	}
	return sum * int64(procStatTick), true
}

// cpuSnapshot is a snapshot of the CPU time used by the whole machine and by the run's processes.
type cpuSnapshot struct {
	takenAt         time.Time
	machineNanos    int64
	hasMachineNanos bool
	ownProcessNanos int64 // this process
	runProcessNanos int64 // this process and the local replicas

	limitMillicores int64 // the control group's CPU limit in thousandths of a core; 0 means none
	throttling      cgroup.Throttling
}

func (w *monitor) takeCPUSnapshot(c []node.Counters) cpuSnapshot {
	group := cgroup.Own()
	m := cpuSnapshot{takenAt: time.Now(), ownProcessNanos: node.CPUTime(), throttling: group.Throttling()}
	m.limitMillicores, _ = group.Limit()
	m.machineNanos, m.hasMachineNanos = busyCPUNanos()
	m.runProcessNanos = m.ownProcessNanos
	for i := range c {
		if !w.replicas[i].remote {
			m.runProcessNanos += c[i].CPU
		}
	}
	return m
}

// reportCPUUsage fills in the machine's CPU load between two snapshots, and the share of the cores that was available
// to the run. Replicas started by this program share its control group.
func reportCPUUsage(r *result.Result, x *result.Real, a, b *cpuSnapshot) {
	window := int64(b.takenAt.Sub(a.takenAt))
	machine := window * int64(runtime.NumCPU())
	if machine <= 0 {
		return
	}
	available := machine
	if b.limitMillicores > 0 && b.limitMillicores < int64(runtime.NumCPU())*1000 {
		available = max(window/1000*b.limitMillicores, 1)
		r.Labels = append(r.Labels, fmt.Sprintf("a control group leaves %d.%02d of %d cores", b.limitMillicores/1000,
			b.limitMillicores%1000/10, runtime.NumCPU()))
	}
	r.Validity.GeneratorCPUPermille = int((b.ownProcessNanos - a.ownProcessNanos) * 1000 / available)
	if a.hasMachineNanos && b.hasMachineNanos {
		x.HostPermille = int(min((b.machineNanos-a.machineNanos)*1000/machine, 1000))
		x.OthersPermille = int(max(b.machineNanos-a.machineNanos-(b.runProcessNanos-a.runProcessNanos), 0) * 1000 / machine)
		r.Validity.Bottleneck, r.Validity.BottleneckPermille = "cpu", x.HostPermille
		if available < machine {
			r.Validity.BottleneckPermille = int(min((b.runProcessNanos-a.runProcessNanos)*1000/available, 1000))
		}
	}
	if n := b.throttling.Periods - a.throttling.Periods; n > 0 {
		r.Validity.Valid = false
		r.Validity.Reasons = append(r.Validity.Reasons, fmt.Sprintf(
			"a control group stopped the processes in %d periods of the window, for %v in all threads together; none is allowed: raise its limit (cpu.max, or --cpus of the container), or lower the load",
			n, (b.throttling.Time-a.throttling.Time).Round(time.Millisecond)))
	}
}

// portalCPURatio divides the busiest portal's CPU time between two snapshots by the busiest replica's CPU time. It
// returns nil if the system reports no CPU time.
func portalCPURatio(from, to *counterSnapshot) *result.Fixed {
	var portal, replica int64
	for i := range to.gateways {
		portal = max(portal, to.gateways[i].CPU-from.gateways[i].CPU)
	}
	for i := range to.replicas {
		replica = max(replica, to.replicas[i].CPU-from.replicaCounters(i).CPU)
	}
	if portal == 0 || replica == 0 {
		return nil
	}
	return new(result.FixedRatio(portal, replica))
}
