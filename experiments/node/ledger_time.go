// SPDX-License-Identifier: Apache-2.0

package node

import (
	"time"

	"github.com/edgebft/edgebft/internal/contract/clockview"
	"github.com/edgebft/edgebft/protocols"
)

// watchLedgerTime makes the metrics report the ledger time of a view, which may be nil.
func (m *metrics) watchLedgerTime(view *clockview.View) {
	if view != nil {
		view.Monotonic = func() protocols.Time { return protocols.Time(time.Since(m.startedAt)) }
		m.clock = view
	}
}

// writeLedgerTime writes the metrics of the wall clock and of ledger time.
func (m *metrics) writeLedgerTime(x metricsWriter) {
	x.writeFamily("clock_timestamp_seconds", "gauge", "the machine's wall clock")
	x.writeTime("clock_timestamp_seconds", time.Now())
	s := m.clock.Status()
	x.writeFamily("tick_overdue_seconds", "gauge",
		"time since the next tick of ledger time was due; absent without a marketplace's genesis file")
	if s != nil {
		x.writeUint("tick_overdue_seconds", s.OverdueMS/1000)
	}
	x.writeFamily("ledger_time_stops_total", "counter", "ticks that were overdue by 10 s or more")
	if s != nil {
		x.writeUint("ledger_time_stops_total", s.StopCount)
	}
	x.writeFamily("clock_reading", "gauge", "1 if a reading was requested in the last 5 s, or signed for the next tick")
	if s != nil {
		x.writeBool("clock_reading", s.Requested, "step", "requested")
		x.writeBool("clock_reading", s.Signed, "step", "signed")
	}
}
