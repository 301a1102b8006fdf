// SPDX-License-Identifier: Apache-2.0

package result

import "github.com/edgebft/edgebft/experiments/scenario"

// ShapeFrom returns how the devices reach the replicas, and the warning labels for that setup. It derives both from the
// run's scenario, so it also works for results of earlier releases.
func (r *Result) ShapeFrom(s *scenario.Scenario) (shape *Shape, labels []string) {
	marked := Result{Channels: r.Channels}
	marked.setShape(s)
	return marked.Shape, marked.Labels
}
