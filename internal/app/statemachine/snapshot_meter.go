// SPDX-License-Identifier: Apache-2.0

package statemachine

import (
	"log/slog"
	"sync"
	"time"
)

const (
	// maxSnapshotShare is the fraction of time that a process may spend on snapshots before a warning is logged.
	maxSnapshotShare = 0.1
	// meterWindow is the shortest period over which the time spent on snapshots is measured.
	meterWindow = 10 * time.Second
	// warningInterval is the minimum time between two warnings.
	warningInterval = time.Hour
)

// snapshotMeter warns if a real process spends too much of its time on snapshots. A nil meter measures nothing.
type snapshotMeter struct {
	application string

	mu                    sync.Mutex
	windowStart, warnedAt time.Time
	timeSpent             time.Duration
	snapshotCount         int
}

// start begins to time a snapshot, and returns the function to call when the snapshot is complete.
func (m *snapshotMeter) start() (stop func()) {
	if m == nil {
		return func() {}
	}
	began := time.Now()
	return func() { m.record(slog.Default(), began, time.Now()) }
}

// record counts a snapshot and its duration. A measurement window always starts and ends at the end of a snapshot, so
// it includes the whole interval before each of its snapshots.
func (m *snapshotMeter) record(logger *slog.Logger, began, ended time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.windowStart.IsZero() {
		m.windowStart = ended
		return
	}
	m.timeSpent, m.snapshotCount = m.timeSpent+ended.Sub(began), m.snapshotCount+1
	window := ended.Sub(m.windowStart)
	if window < meterWindow {
		return
	}
	if share := m.timeSpent.Seconds() / window.Seconds(); share > maxSnapshotShare &&
		ended.Sub(m.warnedAt) >= warningInterval {
		m.warnedAt = ended
		logger.Warn("snapshots take more than a tenth of the time; keep the state in the key-value store "+
			"(edgebft.NewStoreApplication, docs/operations/applications.md), or raise the options checkpoint and block",
			"application", m.application, "percent", int(100*share), "snapshots", m.snapshotCount,
			"window", window.Round(time.Second).String())
	}
	m.windowStart, m.timeSpent, m.snapshotCount = ended, 0, 0
}
