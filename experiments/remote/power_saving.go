// SPDX-License-Identifier: Apache-2.0

package remote

import "github.com/edgebft/edgebft/internal/measure/survey"

// Warnings lists the machines' settings that would distort measurements.
func (b *Bench) Warnings() []string {
	var interfaces []string
	for _, m := range b.machines {
		if m.Found == nil {
			continue
		}
		for _, name := range m.Found.powerSavingInterfaces {
			interfaces = append(interfaces, m.Destination+" ("+name+")")
		}
	}
	if interfaces == nil {
		return nil
	}
	return []string{survey.PowerSavingWarning(interfaces)}
}

// withTrafficPaused calls f while heartbeats and scripts wait, so that the machine's radio can fall asleep. SSH
// keepalives cannot be suspended, but a reply from the machine postpones the next keepalive by at least
// benchKeepaliveSeconds-1 seconds.
func (s *sshClient) withTrafficPaused(h *session, f func() error) error {
	s.trafficMu.Lock()
	defer s.trafficMu.Unlock()
	if err := h.runCommand("alive"); err != nil {
		return err
	}
	return f()
}
