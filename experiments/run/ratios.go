// SPDX-License-Identifier: Apache-2.0

package run

import (
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/protocols"
)

// maxThroughputRatios limits the number of recorded throughput ratios. At one ratio per second, it covers more than an
// hour.
const maxThroughputRatios = 4096

// throughputRatioRecorder records how the master instance's throughput compares with the backup instances' throughput,
// in protocols such as RBFT. It uses the measurements of one correct replica.
type throughputRatioRecorder struct {
	isCorrect      func(protocols.NodeID) bool
	node           protocols.NodeID // the recorded replica: the first correct replica that reported a ratio
	recordedRatios []result.Ratio
}

func newThroughputRatioRecorder(correct func(protocols.NodeID) bool) *throughputRatioRecorder {
	return &throughputRatioRecorder{isCorrect: correct, node: protocols.Nobody}
}

// Observe implements protocols.Observer.
func (x *throughputRatioRecorder) Observe(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	c, ok := ev.Numbers.(protocols.InstancesCompared)
	if !ok || !x.isCorrect(node) || x.node != protocols.Nobody && node != x.node || len(x.recordedRatios) >= maxThroughputRatios {
		return
	}
	x.node = node
	x.recordedRatios = append(x.recordedRatios, result.Ratio{AtS: result.Seconds(at), Master: int64(c.Master), Backup: int64(c.Backup), Limit: int64(c.Limit), View: int64(c.View)})
}

// Finish implements protocols.Observer.
func (x *throughputRatioRecorder) Finish(protocols.Time) []protocols.Violation { return nil }
