// SPDX-License-Identifier: Apache-2.0

package scenario

// checkWorkloadStart rejects the options that conflict with the marketplace workload's option "start: steady".
func (s *Scenario) checkWorkloadStart() error {
	if s.customApp != nil || s.Workload.Options.Set["start"] != "steady" {
		return nil
	}
	return s.checkSteadyStartOptions()
}

func (s *Scenario) checkSteadyStartOptions() error {
	for _, name := range []string{
		"tick_delay", "closing", "expiry_batch", "services", "epochs", "epoch_ticks", "commit_tenths", "reveal_tenths",
	} {
		if _, given := s.Workload.Options.Set[name]; given {
			return s.doc.Errorf("workload.options."+name, "a steady start sets %s itself; leave it out, or write start: cold", name)
		}
	}
	return nil
}

// deriveWorkloadStart makes "start: steady" the workload's default in a simulation with an adaptive window, many
// radios, or a recorded load. A recorded load needs this setting for two reasons: the load has no warm-up, and
// deadlines would expire during its pauses.
func (s *Scenario) deriveWorkloadStart() error {
	if s.customApp != nil || s.Mode != Sim || s.Workload.trace == nil && s.Window.Precision == 0 && !s.needsLongWarmup() ||
		s.checkSteadyStartOptions() != nil {
		return nil
	}
	const steady = 1 // the index of "steady" among the values of the option "start"
	return s.deriveOptions(&s.Workload.Options, "workload.options", map[string]int64{"start": steady})
}
