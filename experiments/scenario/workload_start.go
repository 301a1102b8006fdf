// SPDX-License-Identifier: Apache-2.0

package scenario

// checkStart rejects keys that do not apply to the steady start of a marketplace workload.
func (s *Scenario) checkStart() error {
	if s.app != nil || s.Workload.Options.Set["start"] != "steady" {
		return nil
	}
	return s.allowsSteadyStart()
}

func (s *Scenario) allowsSteadyStart() error {
	for _, name := range []string{
		"tick_delay", "closing", "expiry_batch", "services", "epochs", "epoch_ticks", "commit_tenths", "reveal_tenths",
	} {
		if _, given := s.Workload.Options.Set[name]; given {
			return s.doc.Errorf("workload.options."+name, "a steady start sets %s itself; leave it out, or write start: cold", name)
		}
	}
	return nil
}

// deriveStart selects the steady start for a simulation with an adaptive window, many radios, or a trace. A trace needs
// it because it has no warm-up, and deadlines would expire during its pauses.
func (s *Scenario) deriveStart() error {
	if s.app != nil || s.Mode != Sim || s.Workload.trace == nil && s.Window.Precision == 0 && !s.warmsSlowly() ||
		s.allowsSteadyStart() != nil {
		return nil
	}
	const steady = 1 // the index of the choice
	return s.deriveOptions(&s.Workload.Options, "workload.options", map[string]int64{"start": steady})
}
