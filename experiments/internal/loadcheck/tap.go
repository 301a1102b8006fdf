// SPDX-License-Identifier: Apache-2.0

package loadcheck

import (
	"math"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads"
)

// Tap observes the requests of one client process between its load and its clients, so it shares no state with the
// samples. Times count from the start of the run. It is not safe for concurrent use.
type Tap struct {
	window  scenario.Window
	timeout time.Duration
	start   time.Duration
	clients int                      // 0 until the load starts
	open    map[uint64]time.Duration // invocation times by request id; nil in an open loop

	// sent and answered count the requests that began in the window, and those that ended in it before their timeout.
	sent, answered int64
	// inFlight is the integral over the window of the number of outstanding requests. latencies is the same integral
	// for the requests that began in the window, up to their answers or timeouts. Both are in nanoseconds.
	inFlight, latencies float64
}

// NewTap returns a tap for a resolved scenario.
func NewTap(s *scenario.Scenario) *Tap {
	t := &Tap{window: s.Window, timeout: s.Workload.Timeout.Std()}
	if s.Workload.Kind == workloads.Closed {
		t.open = map[uint64]time.Duration{}
	}
	return t
}

// Started records the start of the load.
func (t *Tap) Started(at protocols.Time, clients int) {
	t.start, t.clients = time.Duration(at), clients
}

// Invoked records a request.
func (t *Tap) Invoked(at protocols.Time, id uint64) {
	if t.open != nil {
		t.open[id] = time.Duration(at)
	}
}

// Completed records an answer.
func (t *Tap) Completed(at protocols.Time, id uint64) {
	if from, ok := t.open[id]; ok {
		delete(t.open, id)
		t.add(from, time.Duration(at), min(time.Duration(at)-from, t.timeout))
	}
}

// Abandon records that no outstanding request will be answered, because the process has restarted.
func (t *Tap) Abandon(at protocols.Time) {
	for _, from := range t.open { //lint:allow determinism sums that are compared with a tolerance
		t.add(from, time.Duration(at), t.timeout)
	}
	clear(t.open)
}

// finish accounts for the requests that were never answered.
func (t *Tap) finish() { t.Abandon(math.MaxInt64) }

func (t *Tap) add(from, to, latency time.Duration) {
	t.inFlight += t.overlap(from, to)
	if t.measures(from) {
		t.sent++
		t.latencies += float64(latency)
	}
	if t.measures(to) && latency < t.timeout {
		t.answered++
	}
}

func (t *Tap) measures(at time.Duration) bool { return at >= t.window.Start() && at < t.window.End() }

func (t *Tap) overlap(from, to time.Duration) float64 {
	return float64(max(min(to, t.window.End())-max(from, t.window.Start()), 0))
}
