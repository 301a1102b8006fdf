// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// throughputPeriod holds the current monitoring period's measurements for comparing the master's throughput with the
// backups' (the paper's Δ test).
//
// Invariant: orderedCounts and largestBatch cover only the batches ordered since the period started.
type throughputPeriod struct {
	start                protocols.Time
	orderedCounts        []uint64 // ordered requests, indexed by instance
	largestBatch         int
	extendedAt           protocols.Time // when a period was last extended; see masterMayCatchUp
	backupWasTooFarAhead bool           // a backup's lead exceeded maxBackupLead at the end of the previous period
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
		limit := x.period.minThroughputRatio(reference, x.limits.minThroughputPerMille)
		if x.period.orderedCounts[0]*1000 < limit*reference &&
			x.period.masterMayCatchUp(now, reference, x.votes.resendInterval) {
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
			if x.propagatedDuring(x.period.start, now) {
				x.suspect("the master orders less than the best backup")
			}
			x.extendSuspension(now, suspensionPeriods*now.Sub(x.period.start))
		} else {
			x.clearSuspicion(now)
		}
	}
	// Also suspect a master that stays too many requests behind a backup. Its unordered requests eventually fill the
	// nodes, which then admit no new ones. The backups are then limited to the master's speed, so the throughput
	// comparison alone would never replace that master.
	blocked := slices.Max(x.tracker.backupLead) > x.limits.maxBackupLead
	if blocked && x.period.backupWasTooFarAhead {
		x.suspect("the master keeps nodes from taking new requests")
	}
	x.period.backupWasTooFarAhead = blocked
	x.tracker.expire()
	x.period.restart(now)
}

// masterMayCatchUp reports whether to extend a monitoring period in which the master's throughput was too low.
//
// A lost packet can stall a correct master for up to one resend interval just before the period ends. If the master is
// behind by no more than that, the period is extended once, by two resend intervals. The master must then reach the
// required throughput over the whole extended period.
func (p *throughputPeriod) masterMayCatchUp(now protocols.Time, reference uint64, resend time.Duration) bool {
	if now.Sub(p.start)/time.Duration(reference)*time.Duration(reference-p.orderedCounts[0]) > resend {
		return false
	}
	if p.extendedAt <= p.start {
		p.extendedAt = now
	}
	return now.Sub(p.extendedAt) < 2*resend
}

// minThroughputRatio returns the share of the best backup's throughput that the master must reach, in thousandths. n is
// the number of requests that this backup ordered in the period. The result is the configured ratio delta, or lower for
// small n: it allows for sampling noise and for one batch that just missed the period (decision 17 in doc.go).
func (p *throughputPeriod) minThroughputRatio(n, delta uint64) uint64 {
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
