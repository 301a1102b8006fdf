// SPDX-License-Identifier: Apache-2.0

package result

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/protocols"
)

// labelSparseLoad labels an open-loop load as sparse if it has fewer than one request per second, or fewer than one per
// tick of the ledger clock.
func (r *Result) labelSparseLoad(s *scenario.Scenario) {
	period := time.Second
	isTick := func(o protocols.Option) bool { return o.Name == "tick" && o.Kind == protocols.OptionDuration }
	if app, err := s.Application(); err == nil && app.Ledger && slices.ContainsFunc(app.Options, isTick) {
		period = min(period, s.Workload.Options.Resolved.Duration("tick"))
	}
	if r.Load == "open" && r.Committed > 0 && period*time.Duration(r.Committed) < s.Window.Measure.Std() {
		r.Labels = append(r.Labels,
			"sparse load: messages and costs per request include idle time, with its heartbeats and ledger clock ticks")
	}
}
