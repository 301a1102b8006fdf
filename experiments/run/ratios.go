// SPDX-License-Identifier: Apache-2.0

package run

import (
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/protocols"
)

// maxRatios limits the list of comparisons. At one comparison per second, it covers more than an hour.
const maxRatios = 4096

// ratioRecorder records one correct replica's comparisons of the master and backup instances, in protocols such as RBFT.
type ratioRecorder struct {
	isCorrect func(protocols.NodeID) bool
	node      protocols.NodeID // the first replica with a comparison
	list      []result.Ratio
}

func newRatioRecorder(correct func(protocols.NodeID) bool) *ratioRecorder {
	return &ratioRecorder{isCorrect: correct, node: protocols.Nobody}
}

// Observe implements protocols.Observer.
func (x *ratioRecorder) Observe(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	c, ok := ev.Numbers.(protocols.InstancesCompared)
	if !ok || !x.isCorrect(node) || x.node != protocols.Nobody && node != x.node || len(x.list) >= maxRatios {
		return
	}
	x.node = node
	x.list = append(x.list, result.Ratio{AtS: result.Seconds(at), Master: int64(c.Master), Backup: int64(c.Backup), Limit: int64(c.Limit), View: int64(c.View)})
}

// Finish implements protocols.Observer.
func (x *ratioRecorder) Finish(protocols.Time) []protocols.Violation { return nil }
