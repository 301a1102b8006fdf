// SPDX-License-Identifier: Apache-2.0

package loadcheck

import (
	"math"
	"time"

	"github.com/edgebft/edgebft/experiments/internal/tally"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads"
)

// Tap observes the requests of one client process as they pass between the load generator and the protocol clients. It
// therefore shares no state with the latency samples. Times count from the start of the run. A Tap is not safe for
// concurrent use.
type Tap struct {
	spans       tally.Spans[tapCounts]
	timeout     time.Duration
	start       time.Duration
	clientCount int                      // 0 until the load starts
	invokedAt   map[uint64]time.Duration // invocation times by request id; nil in an open loop
}

type tapCounts struct {
	// sentCount counts the requests that began in the window. answeredCount counts the requests that were answered in the
	// window, before their timeout.
	sentCount, answeredCount int64
	// inFlightNanos is the number of outstanding requests, integrated over the window. latencyNanos sums the latencies of
	// the requests that began in the window, up to their answers or timeouts.
	inFlightNanos, latencyNanos float64
}

// NewTap returns a tap for a resolved scenario.
func NewTap(s *scenario.Scenario) *Tap {
	from, to := protocols.Time(s.Window.Start()), protocols.Time(s.Window.End())
	t := &Tap{spans: tally.New[tapCounts](from, to), timeout: s.Workload.Timeout.Std()}
	if s.Workload.Kind == workloads.Closed {
		t.invokedAt = map[uint64]time.Duration{}
	}
	return t
}

// MoveWindow moves the measurement window; see [tally.Spans.Move].
func (t *Tap) MoveWindow(from, to, standby protocols.Time) { t.spans.Move(from, to, standby) }

// Started records the start of the load.
func (t *Tap) Started(at protocols.Time, clients int) {
	t.start, t.clientCount = time.Duration(at), clients
}

// Invoked records a request.
func (t *Tap) Invoked(at protocols.Time, id uint64) {
	if t.invokedAt != nil {
		t.invokedAt[id] = time.Duration(at)
	}
}

// Completed records an answer.
func (t *Tap) Completed(at protocols.Time, id uint64) {
	if from, ok := t.invokedAt[id]; ok {
		delete(t.invokedAt, id)
		t.add(from, time.Duration(at), min(time.Duration(at)-from, t.timeout))
	}
}

// Abandon records that no outstanding request will be answered, because the process has restarted.
func (t *Tap) Abandon(at protocols.Time) {
	for _, from := range t.invokedAt { //lint:allow determinism sums that are compared with a tolerance
		t.add(from, time.Duration(at), t.timeout)
	}
	clear(t.invokedAt)
}

// finish accounts for the requests that were never answered.
func (t *Tap) finish() { t.Abandon(math.MaxInt64) }

func (t *Tap) add(from, to, latency time.Duration) {
	for i := range t.spans {
		s := &t.spans[i]
		s.Counts.inFlightNanos += overlap(s, from, to)
		if s.Contains(protocols.Time(from)) {
			s.Counts.sentCount++
			s.Counts.latencyNanos += float64(latency)
		}
		if s.Contains(protocols.Time(to)) && latency < t.timeout {
			s.Counts.answeredCount++
		}
	}
}

// overlap returns the nanoseconds that an interval shares with a span.
func overlap(s *tally.Span[tapCounts], from, to time.Duration) float64 {
	return float64(max(min(protocols.Time(to), s.To)-max(protocols.Time(from), s.From), 0))
}

// AwaitsRequestBefore reports whether a closed loop has an unanswered request that began before the given time.
func (e *Evidence) AwaitsRequestBefore(at time.Duration) bool {
	for _, t := range e.Taps {
		for _, from := range t.invokedAt { //lint:allow determinism any such request gives the same result
			if from < at {
				return true
			}
		}
	}
	return false
}
