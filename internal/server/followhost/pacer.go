// SPDX-License-Identifier: Apache-2.0

package followhost

import "time"

const (
	// SavePeriod is the default time between two writes of a file whose content keeps changing. Each write costs at
	// least a page and a commit of the file system's journal, however little has changed.
	SavePeriod = 5 * time.Minute
	// settleTime is how long the content must stay unchanged to count as settled. It exceeds the interval between a
	// marketplace's clock ticks, even when gossip delivers them in bursts.
	settleTime = 5 * time.Second
	// maxEarlyWrites is the size of the token bucket for early writes, which take place before the period has ended. The
	// bucket gains one token per period.
	maxEarlyWrites = 16
)

// Pacer decides when to write a file: once per period while its content keeps changing, and earlier if the content has
// settled or is urgent. In the long run it allows two writes per period.
type Pacer struct {
	Period time.Duration

	changedAt, writtenAt time.Time
	bucketFullAt         time.Time // when all early writes are available again
}

// Changed records a change of the content.
func (p *Pacer) Changed(now time.Time) { p.changedAt = now }

// Due reports whether the caller should write its pending changes now. If Due returns true, the Pacer records the write
// as done.
func (p *Pacer) Due(now time.Time, urgent bool) bool {
	if now.Sub(p.writtenAt) < p.Period {
		debt := max(p.bucketFullAt.Sub(now), 0)
		if !urgent && now.Sub(p.changedAt) < settleTime || debt/maxEarlyWrites >= p.Period {
			return false
		}
		p.bucketFullAt = now.Add(debt + p.Period)
	}
	p.writtenAt = now
	return true
}
