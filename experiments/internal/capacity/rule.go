// SPDX-License-Identifier: Apache-2.0

package capacity

import (
	"context"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/internal/display"
	"github.com/edgebft/edgebft/experiments/internal/simwatch"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/internal/base/strict"
)

// Rule decides whether a site passes its trial.
type Rule struct {
	// Percentile names the latency percentile (p50, p95 or p99) that must not exceed Limit.
	Percentile string
	Limit      time.Duration
	// Recovery is the grace period after the crash, during which Limit does not apply. It is also the timeout of every
	// transaction.
	Recovery time.Duration
}

// NewRule returns a rule with the default recovery time.
func NewRule(percentile string, limit time.Duration) Rule {
	return Rule{percentile, limit, min(max(30*time.Second, timeoutFactor*limit), time.Hour)}
}

// Describe states the rule in one sentence.
func (x Rule) Describe() string {
	return fmt.Sprintf("%s is at most %s before the crash and from %s after it, and every transaction is answered "+
		"within %[3]s", x.Percentile, strict.Duration(x.Limit), strict.Duration(x.Recovery))
}

// Of returns the percentile of l that x.Percentile selects.
func (x Rule) Of(l result.Latency) result.Millis {
	switch x.Percentile {
	case "p50":
		return l.P50
	case "p95":
		return l.P95
	}
	return l.P99
}

// queueingFactor distinguishes two causes of a backlog. If the median latency after the crash is more than
// queueingFactor times the median before the crash, the backlog is attributed to overload. Otherwise it is attributed
// to radios that are still failing over.
const queueingFactor = 4

// Failure returns why the result of a trial breaks the rule, or "" if it passes.
func (x Rule) Failure(r *result.Result) string {
	exceeds := func(l result.Latency, when string) string {
		return fmt.Sprintf("%s is %s ms %s", x.Percentile, display.Number(x.Of(l).Float()), when)
	}
	switch c := r.Recovery; {
	case c == nil || c.BeforeMS.Count == 0 || c.AfterMS.Count == 0:
		return "no latency was measured before or after the crash"
	case x.Of(c.BeforeMS) > result.Millis(x.Limit):
		return exceeds(c.BeforeMS, "before the crash")
	case r.TimedOut+r.Failed > 0:
		return x.unansweredReason()
	case x.Of(c.AfterMS) > result.Millis(x.Limit):
		return exceeds(c.AfterMS, fmt.Sprintf("from %s after the crash", strict.Duration(x.Recovery)))
	case r.Steady.Saturated && c.AfterMS.P50 > queueingFactor*c.BeforeMS.P50:
		return "the backlog grows"
	case !r.Validity.Valid:
		return "invalid: " + strings.Join(r.Validity.Reasons, "; ")
	}
	if h := historyOf(r); h != nil && h.BoardGB == 0 {
		return h.Describe()
	}
	return ""
}

func (x Rule) unansweredReason() string {
	return fmt.Sprintf("transactions are not answered within %s", strict.Duration(x.Recovery))
}

// overloadError is the cause with which a trial is stopped early.
type overloadError string

func (o overloadError) Error() string { return string(o) }

// withEarlyStop returns a context for the trial with the given number of devices. The context is cancelled as soon as
// the trial can no longer pass.
func (t *Trial) withEarlyStop(ctx context.Context, devices int) (context.Context, context.CancelCauseFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	rate, crash := t.Rate(devices), siteWarmup+t.Period(devices)
	return simwatch.With(ctx, func(r *simwatch.Run) {
		const deviations = 6 // tolerance, in standard deviations of the number of arrivals
		overdue := max(rate*(r.Now-2*t.Limit).Seconds(), 0)
		switch {
		case r.TimedOut > 0:
			cancel(overloadError(t.unansweredReason()))
		case r.Now > siteWarmup && r.Now < crash && float64(r.Answered) < overdue-deviations*math.Sqrt(overdue):
			cancel(overloadError("the backlog grows before the crash"))
		}
	}), cancel
}
