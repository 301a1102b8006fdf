// SPDX-License-Identifier: Apache-2.0

package loadcheck

import (
	"math"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads"
)

// Tap observes the requests of one client process as they pass between the load generator and the protocol clients. It
// therefore shares no state with the latency samples. Times count from the start of the run. A Tap is not safe for
// concurrent use.
type Tap struct {
	window      scenario.Window
	timeout     time.Duration
	start       time.Duration
	clientCount int                      // 0 until the load starts
	invokedAt   map[uint64]time.Duration // invocation times by request id; nil in an open loop

	// sentCount counts the requests that began in the window. answeredCount counts the requests that were answered in the
	// window, before their timeout.
	sentCount, answeredCount int64
	// inFlightNanos is the number of outstanding requests, integrated over the window. latencyNanos sums the latencies of
	// the requests that began in the window, up to their answers or timeouts.
	inFlightNanos, latencyNanos float64
}

// NewTap returns a tap for a resolved scenario.
func NewTap(s *scenario.Scenario) *Tap {
	t := &Tap{window: s.Window, timeout: s.Workload.Timeout.Std()}
	if s.Workload.Kind == workloads.Closed {
		t.invokedAt = map[uint64]time.Duration{}
	}
	return t
}

// MoveWindow discards the measurements, and measures a window that has not begun yet instead.
func (t *Tap) MoveWindow(w scenario.Window) {
	t.window = w
	t.sentCount, t.answeredCount, t.inFlightNanos, t.latencyNanos = 0, 0, 0, 0
}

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
	t.inFlightNanos += t.windowOverlap(from, to)
	if t.isInWindow(from) {
		t.sentCount++
		t.latencyNanos += float64(latency)
	}
	if t.isInWindow(to) && latency < t.timeout {
		t.answeredCount++
	}
}

func (t *Tap) isInWindow(at time.Duration) bool { return at >= t.window.Start() && at < t.window.End() }

func (t *Tap) windowOverlap(from, to time.Duration) float64 {
	return float64(max(min(to, t.window.End())-max(from, t.window.Start()), 0))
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
