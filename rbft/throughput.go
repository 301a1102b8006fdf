// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// throughputPeriod holds the measurements of the current monitoring period for the Δ test.
//
// Invariant: counts and largestBatch cover only the batches ordered since start.
type throughputPeriod struct {
	start         protocols.Time
	orderedCounts []uint64 // ordered requests, indexed by instance
	largestBatch  int
	extendedAt    protocols.Time // when a period was last extended; see mayCatchUp
	leadExceeded  bool           // a backup's lead exceeded maxBackupLead at the end of the previous period
}

func (p *throughputPeriod) restart(now protocols.Time) {
	clear(p.orderedCounts)
	p.largestBatch, p.start = 0, now
}

// endPeriod compares the throughput of the master with that of the best backup (Δ).
func (x *monitor) endPeriod(now protocols.Time) {
	reference := uint64(0)
	for _, n := range x.period.orderedCounts[1:] {
		reference = max(reference, n)
	}
	if reference >= minThroughputSamples {
		limit := x.period.minRatio(reference, x.limits.minThroughputPerMille)
		if x.period.orderedCounts[0]*1000 < limit*reference &&
			x.period.mayCatchUp(now, reference, x.votes.resendInterval) {
			return
		}
		x.env.Emit(protocols.Event{
			Kind: protocols.EventProtocol, View: x.votes.view, Seq: x.period.orderedCounts[0], Index: reference,
			Timestamp: limit, Note: NoteRatio,
			Numbers: protocols.InstancesCompared{
				View: x.votes.view, Master: x.period.orderedCounts[0], Backup: reference, Limit: limit,
			},
		})
		if x.period.orderedCounts[0]*1000 < limit*reference {
			x.suspect("the master orders less than the best backup")
		} else {
			x.clearSuspicion(now)
		}
	}
	// A master that falls behind slowly fills the nodes with unordered requests. Full nodes admit no new requests, so
	// no backup could be faster and the Δ test alone would never replace that master.
	blocked := slices.Max(x.tracker.backupLead) > x.limits.maxBackupLead
	if blocked && x.period.leadExceeded {
		x.suspect("the master keeps nodes from taking new requests")
	}
	x.period.leadExceeded = blocked
	x.tracker.expire()
	x.period.restart(now)
}

// mayCatchUp reports whether to extend a period in which the master has ordered too few requests. A lost packet at the
// end of a period stalls an instance for less than the resend interval. If such a stall explains the shortfall, the
// period is extended once, by twice that time, and the master must reach Δ over all of it.
func (p *throughputPeriod) mayCatchUp(now protocols.Time, reference uint64, resend time.Duration) bool {
	if now.Sub(p.start)/time.Duration(reference)*time.Duration(reference-p.orderedCounts[0]) > resend {
		return false
	}
	if p.extendedAt <= p.start {
		p.extendedAt = now
	}
	return now.Sub(p.extendedAt) < 2*resend
}

// minRatio returns the minimum throughput ratio, in thousandths, when the best backup has ordered n requests in the
// period. This is the configured ratio Δ, relaxed for sampling noise and for one batch at the period's boundary (see
// decision 17 in doc.go).
func (p *throughputPeriod) minRatio(n, delta uint64) uint64 {
	slack := isqrt(18_000_000/n) + uint64(p.largestBatch)*1000/n
	return min(delta, 1000-min(slack, 1000))
}

// isqrt returns the integer square root of n, for n below 2^32.
func isqrt(n uint64) (r uint64) {
	for bit := uint64(1 << 15); bit > 0; bit >>= 1 {
		if (r+bit)*(r+bit) <= n {
			r += bit
		}
	}
	return r
}
