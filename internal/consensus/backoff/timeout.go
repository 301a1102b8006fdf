// SPDX-License-Identifier: Apache-2.0

package backoff

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

const (
	// margin is the ratio of the timeout to the measured wait for progress.
	margin = 4
	// ceilingHalfLife is the time after which the ceiling is halved, in multiples of the ceiling.
	ceilingHalfLife = 32
)

// Timeout is how long a replica waits for progress before it suspects the leader.
//
// It doubles with each leader that fails. After progress it returns to four times the recent waits, but not below Base
// and not above a ceiling. On a fast network it is therefore Base again after the first decision, while on a slow one it
// stays long enough for the next. Only the failure of a leader raises the ceiling, and the ceiling decays. So a leader
// cannot gain time by being slow, and one that inherits a long timeout cannot keep it.
type Timeout struct {
	Base, Max time.Duration

	failed  uint // number of leaders that failed since the last progress
	ceiling time.Duration
	raised  protocols.Time // when the ceiling last changed
	waits   [32]wait
	last    int           // index of the latest wait
	usual   time.Duration // see Usual
}

// wait is a time without progress, which ended with progress or when the timeout expired.
type wait struct {
	took    time.Duration
	expired bool
}

// Get returns the current timeout.
func (t *Timeout) Get() time.Duration {
	return Doubled(max(t.Base, min(margin*t.usual, t.ceiling)), t.failed, t.Max)
}

// AtLeast is like Get, but uses floor as the base timeout if that gives a longer result.
func (t *Timeout) AtLeast(floor time.Duration) time.Duration {
	return max(t.Get(), Doubled(floor, t.failed, t.Max))
}

// Usual returns how long progress has recently taken: the latest wait, or the second longest of the last 32 if that
// is longer. A single outlier thus counts only until the next progress. Timeouts that expired count as waits, too, unless
// all progress has been fast: then the leaders were faulty, and the network is not slow.
func (t *Timeout) Usual() time.Duration { return t.usual }

// Failures returns the number of leaders that failed since the last progress.
func (t *Timeout) Failures() uint { return t.failed }

// Fail records a leader change, and doubles the timeout.
func (t *Timeout) Fail(now protocols.Time) {
	t.record(wait{t.Get(), true})
	t.failed = min(t.failed+1, 32)
	t.ceiling, t.raised = max(t.ceiling, t.Get()), now
}

// Raise lifts the ceiling to d without lengthening the timeout itself. It replaces Fail in a protocol that has to try
// many leaders in a row.
func (t *Timeout) Raise(now protocols.Time, d time.Duration) {
	t.ceiling, t.raised = max(t.ceiling, min(d, t.Max)), now
}

// Progress records a decision, and how long the replica waited for it under the current leader.
func (t *Timeout) Progress(now protocols.Time, waited time.Duration) {
	t.failed = 0
	t.record(wait{took: min(waited, t.Max)})
	slow := slices.ContainsFunc(t.waits[:], func(w wait) bool { return !w.expired && w.took >= t.Base/8 })
	var first, second time.Duration
	for _, w := range t.waits {
		if slow || !w.expired {
			first, second = max(first, w.took), max(second, min(first, w.took))
		}
	}
	t.usual = max(t.waits[t.last].took, second)
	for t.ceiling > t.Base && now.Sub(t.raised)/ceilingHalfLife >= t.ceiling {
		t.raised = t.raised.Add(ceilingHalfLife * t.ceiling)
		t.ceiling /= 2
	}
}

func (t *Timeout) record(w wait) {
	t.last = (t.last + 1) % len(t.waits)
	t.waits[t.last] = w
}
