// SPDX-License-Identifier: Apache-2.0

package node

import (
	"time"

	"github.com/edgebft/edgebft/internal/app/clockview"
	"github.com/edgebft/edgebft/protocols"
)

// clockStatus returns the status of the validator's ledger clock, or nil unless the replica runs a marketplace with a
// genesis file.
func (m *metrics) clockStatus() *clockview.Status {
	return m.clock.Status(protocols.Time(time.Now().UnixNano()))
}

// writeLedgerTime writes the metrics of the validator's clock.
func (m *metrics) writeLedgerTime(x metricsWriter) {
	s := m.clockStatus()
	x.writeFamily("tick_overdue_seconds", "gauge",
		"time since the next tick of ledger time was due; absent without a marketplace's genesis file")
	if s != nil {
		x.writeUint("tick_overdue_seconds", s.OverdueMS/1000)
	}
	x.writeFamily("clock_reading", "gauge", "1 if a reading was requested in the last 5 s, or signed for the next tick")
	if s != nil {
		x.writeBool("clock_reading", s.Requested, "step", "requested")
		x.writeBool("clock_reading", s.Signed, "step", "signed")
	}
}
