// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"fmt"
	"time"

	"github.com/edgebft/edgebft/experiments/internal/shares"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/protocols"
)

// instanceCounts counts the requests that each instance of a composition served to clients without a gateway.
type instanceCounts struct {
	initialInstance     uint64 // the current instance when the load began
	committed, answered shares.Counts
}

// countAnswer counts a completed request. The time is relative to the start of the load. The caller holds d.mu.
func (d *loadRun) countAnswer(at protocols.Time, c *protocols.Completion) {
	d.instances.committed.Add(c.View, 1)
	d.monitor.switches.recordAnswer(d.loadStart.Add(time.Duration(at)), c.View)
	if w := d.scenario.Window; at >= protocols.Time(w.Start()) && at < protocols.Time(w.End()) {
		d.instances.answered.Add(c.View, 1)
	}
}

// currentInstance returns the latest instance that a correct replica has reported.
func (d *loadRun) currentInstance() uint64 {
	latest := uint64(1)
	for _, f := range d.monitor.replicas {
		if !f.byzantine {
			latest = max(latest, f.currentCounters.View)
		}
	}
	return latest
}

// reportInstances fills in the switches between protocol instances, and the number of requests that each kind of
// instance served. The clients must have stopped.
func (d *loadRun) reportInstances(r *result.Result, p *observations) {
	kinds, x := d.system.Entry.Instances, &d.instances
	if len(kinds) == 0 {
		return
	}
	x.committed.Merge(d.gateways.sumServedCounts(len(kinds)).Requests, 1)
	x.answered.Merge(p.atWindowEnd.servedByInstance, 1)
	x.answered.Merge(p.atWindowStart.servedByInstance, -1)
	ended := make(shares.Counts, len(kinds))
	for i, last := x.initialInstance, d.currentInstance(); i < last; i++ {
		ended.Add(i, 1)
		r.InstanceChanges++
	}
	r.Switches = d.monitor.switches.switchesSince(d.loadStart, kinds)
	if listed := int64(len(r.Switches)); listed < r.InstanceChanges {
		r.Labels = append(r.Labels, fmt.Sprintf("%d switches of instances; %d are listed", r.InstanceChanges, listed))
	} else {
		// Count the listed switches. A count derived from instance numbers would miss a switch in progress and the switches
		// in other epochs.
		clear(ended)
		for _, s := range r.Switches {
			ended.Add(uint64(s.Instance), 1)
		}
		r.InstanceChanges = listed
	}
	r.Instances = shares.Instances(kinds, ended, x.committed, x.answered)
}
