// SPDX-License-Identifier: Apache-2.0

package node

import (
	"time"

	"github.com/edgebft/edgebft/internal/app/clockview"
	"github.com/edgebft/edgebft/protocols"
)

// clockStatus returns nil unless the replica runs a marketplace with a genesis file.
func (m *metrics) clockStatus() *clockview.Status {
	return m.clock.Status(protocols.Time(time.Now().UnixNano()))
}

// ledgerTime writes the metrics of the validator's clock.
func (m *metrics) ledgerTime(x exposition) {
	s := m.clockStatus()
	x.family("tick_overdue_seconds", "gauge",
		"time since the next tick of ledger time was due; absent without a marketplace's genesis file")
	if s != nil {
		x.add("tick_overdue_seconds", s.OverdueMS/1000)
	}
	x.family("clock_reading", "gauge", "1 if a reading was requested in the last 5 s, or signed for the next tick")
	if s != nil {
		x.flag("clock_reading", s.Requested, "step", "requested")
		x.flag("clock_reading", s.Signed, "step", "signed")
	}
}
