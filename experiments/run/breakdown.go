// SPDX-License-Identifier: Apache-2.0

package run

import (
	"time"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

// addCriticalPath adds the critical path of an operation that has just completed to criticalPathSum. It skips
// operations that do not count towards the mean latency.
func (x *run) addCriticalPath(sample *protocols.Sample) {
	at := time.Duration(sample.Intended)
	answered := sample.Outcome == protocols.Done || sample.Outcome == protocols.Rejected
	if x.s.Explain == "" || !answered || at < x.s.Window.Start() || at >= x.s.Window.End() {
		return
	}
	x.addToCriticalPathSum(x.Sim.CriticalPath())
}

func (x *run) addToCriticalPathSum(p netsim.CriticalPath) {
	x.criticalPathSum.Network += p.Network
	x.criticalPathSum.Batching += p.Batching
	x.criticalPathSum.CPU += p.CPU
	x.criticalPathSum.Disk += p.Disk
}

// latencyBreakdown splits the mean latency into its causes. The remainder is reported as queueing: the queueing on the
// critical paths, the waits for a free client, and the timeouts of unanswered requests.
func (x *run) latencyBreakdown(l result.Latency) *result.LatencyBreakdown {
	if x.s.Explain == "" || l.Count == 0 {
		return nil
	}
	mean := func(sum time.Duration) result.Millis { return result.Millis(int64(sum) / l.Count) }
	p := &x.criticalPathSum
	b := &result.LatencyBreakdown{Network: mean(p.Network), Batching: mean(p.Batching), CPU: mean(p.CPU), Disk: mean(p.Disk)}
	b.Queueing = l.Mean - b.Network - b.Batching - b.CPU - b.Disk
	return b
}
