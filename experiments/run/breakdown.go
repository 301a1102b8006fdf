// SPDX-License-Identifier: Apache-2.0

package run

import (
	"time"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/protocols"
)

// addCriticalPath adds the path of an operation that has just ended, if the mean latency covers that operation.
func (x *run) addCriticalPath(sample *protocols.Sample) {
	at := time.Duration(sample.Intended)
	answered := sample.Outcome == protocols.Done || sample.Outcome == protocols.Rejected
	if x.s.Explain == "" || !answered || at < x.s.Window.Start() || at >= x.s.Window.End() {
		return
	}
	p := x.Sim.CriticalPath()
	x.pathSum.Network += p.Network
	x.pathSum.Batching += p.Batching
	x.pathSum.CPU += p.CPU
	x.pathSum.Disk += p.Disk
}

// breakdown splits a mean latency. Queueing is the remainder: the queueing on the paths, the waits for a free client,
// and the timeouts of unanswered requests.
func (x *run) breakdown(l result.Latency) *result.LatencyBreakdown {
	if x.s.Explain == "" || l.Count == 0 {
		return nil
	}
	mean := func(sum time.Duration) result.Millis { return result.Millis(int64(sum) / l.Count) }
	p := &x.pathSum
	b := &result.LatencyBreakdown{Network: mean(p.Network), Batching: mean(p.Batching), CPU: mean(p.CPU), Disk: mean(p.Disk)}
	b.Queueing = l.Mean - b.Network - b.Batching - b.CPU - b.Disk
	return b
}
