// SPDX-License-Identifier: Apache-2.0

package remote

import "github.com/edgebft/edgebft/internal/measure/survey"

// Warnings lists the settings of the machines that distort measurements.
func (b *Bench) Warnings() []string {
	var interfaces []string
	for _, m := range b.all {
		if m.Found == nil {
			continue
		}
		for _, name := range m.Found.powerSaving {
			interfaces = append(interfaces, m.Destination+" ("+name+")")
		}
	}
	if interfaces == nil {
		return nil
	}
	return []string{survey.PowerSavingWarning(interfaces)}
}

// withTrafficPaused calls f while heartbeats and scripts wait, so that the machine's radio can fall asleep. SSH
// keepalives cannot be suspended, but a reply from the machine postpones the next one by at least benchKeepalive-1
// seconds.
func (s *shell) withTrafficPaused(h *session, f func() error) error {
	s.traffic.Lock()
	defer s.traffic.Unlock()
	if err := h.do("alive"); err != nil {
		return err
	}
	return f()
}
