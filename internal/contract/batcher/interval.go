// SPDX-License-Identifier: Apache-2.0

package batcher

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/contract/bundle"
	"github.com/edgebft/edgebft/protocols"
)

// A queue of this many operations or bytes does not wait for Config.Interval. Such a bundle is several times as large
// as the page that a sync rewrites, so waiting would save little. The window holds WindowSize such bundles, as it does
// without an interval, so the interval does not cap a high load.
const (
	largeBundleCount = bundle.MaxTransactions / WindowSize
	largeBundleBytes = bundle.MaxBytes / WindowSize
)

// interval returns the current minimum time between two small bundles.
func (b *Batcher) interval() time.Duration {
	if b.cfg.Interval == nil {
		return 0
	}
	return b.cfg.Interval()
}

// remainingWait returns how much longer the queue must wait for the interval. It is not positive if the queue is due.
func (b *Batcher) remainingWait(now protocols.Time, interval time.Duration) time.Duration {
	if !b.hasSent || len(b.queue) == 0 || len(b.queue) >= largeBundleCount || b.queuedBytes >= largeBundleBytes {
		return 0
	}
	// A late tick would pause ledger time, and make a standby portal take over. An operation that cannot be bundled
	// needs its own request however long it waits.
	if slices.ContainsFunc(b.queue, func(s Submission) bool { return s.isTick || !b.canBundle(&s) }) {
		return 0
	}
	return interval - now.Sub(b.lastSentAt)
}

// nextPacedBundleSize is like nextBundleSize, but keeps the interval. If the queue has to wait, it sets the timer and
// returns 0.
func (b *Batcher) nextPacedBundleSize(now protocols.Time, senders int, interval time.Duration) int {
	if wait := b.remainingWait(now, interval); wait > 0 {
		if !b.isTimerSet {
			b.isTimerSet = true
			b.cfg.SetTimer(wait)
		}
		return 0
	}
	size := b.nextBundleSize(now, senders)
	if size == 0 {
		return 0
	}
	// The window divides a backlog among the senders, but the parts after the first would wait for another interval.
	return max(size, min(len(b.queue), largeBundleCount))
}

// OnTimer handles the expiry of the timer that was set with Config.SetTimer.
func (b *Batcher) OnTimer(now protocols.Time) {
	b.isTimerSet = false
	b.Flush(now)
}
