// SPDX-License-Identifier: Apache-2.0

package result

import "github.com/edgebft/edgebft/experiments/scenario"

// HasRadios reports whether the devices were on a simulated Wi-Fi channel.
func (r *Result) HasRadios() bool { return r.hasMoreRadios(0) }

// ShapeFrom derives the shape and its labels from the run's scenario, so it also serves results of earlier releases.
func (r *Result) ShapeFrom(s *scenario.Scenario) (shape *Shape, labels []string) {
	marked := Result{Channels: r.Channels}
	marked.markShape(s)
	return marked.Shape, marked.Labels
}
