// SPDX-License-Identifier: Apache-2.0

package result

import "github.com/edgebft/edgebft/experiments/scenario"

// ShapeFrom derives the shape and its labels from the run's scenario, so it also serves results of earlier releases.
func (r *Result) ShapeFrom(s *scenario.Scenario) (shape *Shape, labels []string) {
	marked := Result{Channels: r.Channels}
	marked.markShape(s)
	return marked.Shape, marked.Labels
}
