// SPDX-License-Identifier: Apache-2.0

package backoff

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

const (
	// timeoutFactor is the ratio of the timeout to the measured wait for progress.
	timeoutFactor = 4
	// ceilingHalfLifeFactor sets how fast the upper limit of the timeout (Timeout.ceiling) decays. A ceiling of length c
	// is halved after the time ceilingHalfLifeFactor*c.
	ceilingHalfLifeFactor = 32
)

// Timeout is how long a replica waits for progress before it suspects the leader.
//
// The timeout doubles with each leader that fails. After a decision it drops to four times the usual wait for a
// decision (see Usual), but not below Base and not above a ceiling. On a fast network it is therefore Base again after
// the first decision. On a slow network it stays long enough for the next decision.
//
// Only the failure of a leader raises the ceiling, so a leader cannot gain time by being slow. The ceiling decays, so a
// leader cannot keep a long timeout that it inherited.
type Timeout struct {
	Base, Max time.Duration

	failedLeaderCount uint // number of leaders that failed since the last progress
	ceiling           time.Duration
	ceilingChangedAt  protocols.Time // when the ceiling last changed
	waits             [32]waitSample
	lastWaitIndex     int           // index of the latest wait
	usualWait         time.Duration // see Usual
}

// waitSample records how long the replica waited for a decision, and whether the wait ended in a timeout.
type waitSample struct {
	duration time.Duration
	timedOut bool
}

// Get returns the current timeout.
func (t *Timeout) Get() time.Duration {
	return Doubled(max(t.Base, min(timeoutFactor*t.usualWait, t.ceiling)), t.failedLeaderCount, t.Max)
}

// AtLeast is like Get, but uses floor as the base timeout if that gives a longer result.
func (t *Timeout) AtLeast(floor time.Duration) time.Duration {
	return max(t.Get(), Doubled(floor, t.failedLeaderCount, t.Max))
}

// Usual returns how long the replica has recently had to wait for a decision. The result is the latest wait, or the
// second longest of the last 32 waits if that is longer. A single outlier thus counts only until the next decision.
//
// Expired timeouts also count as waits, unless all recent decisions were fast. In that case the timeouts were caused by
// faulty leaders, not by a slow network.
func (t *Timeout) Usual() time.Duration { return t.usualWait }

// Failures returns the number of leaders that failed since the last progress.
func (t *Timeout) Failures() uint { return t.failedLeaderCount }

// Fail records a leader change, and doubles the timeout.
func (t *Timeout) Fail(now protocols.Time) {
	t.record(waitSample{t.Get(), true})
	t.failedLeaderCount = min(t.failedLeaderCount+1, 32)
	t.ceiling, t.ceilingChangedAt = max(t.ceiling, t.Get()), now
}

// Raise lifts the timeout's upper limit to d, without doubling the timeout. A protocol that has to try many leaders in
// a row calls Raise instead of Fail.
func (t *Timeout) Raise(now protocols.Time, d time.Duration) {
	t.ceiling, t.ceilingChangedAt = max(t.ceiling, min(d, t.Max)), now
}

// Progress records a decision, and how long the replica waited for it under the current leader.
func (t *Timeout) Progress(now protocols.Time, waited time.Duration) {
	t.failedLeaderCount = 0
	t.record(waitSample{duration: min(waited, t.Max)})
	slow := slices.ContainsFunc(t.waits[:], func(w waitSample) bool { return !w.timedOut && w.duration >= t.Base/8 })
	var first, second time.Duration
	for _, w := range t.waits {
		if slow || !w.timedOut {
			first, second = max(first, w.duration), max(second, min(first, w.duration))
		}
	}
	t.usualWait = max(t.waits[t.lastWaitIndex].duration, second)
	for t.ceiling > t.Base && now.Sub(t.ceilingChangedAt)/ceilingHalfLifeFactor >= t.ceiling {
		t.ceilingChangedAt = t.ceilingChangedAt.Add(ceilingHalfLifeFactor * t.ceiling)
		t.ceiling /= 2
	}
}

func (t *Timeout) record(w waitSample) {
	t.lastWaitIndex = (t.lastWaitIndex + 1) % len(t.waits)
	t.waits[t.lastWaitIndex] = w
}
