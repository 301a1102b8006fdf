// SPDX-License-Identifier: Apache-2.0

package raliph

import (
	"sort"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// limits are the options of the monitors.
type limits struct {
	required, band                uint64 // thousandths
	expected                      uint64 // requests per 1,000 s
	interval                      uint64 // requests between checkpoints
	grace, checkpoint, starvation time.Duration
}

func limitsOf(o protocols.Options) limits {
	return limits{
		required: uint64(o.Int("required")), band: uint64(o.Int("band")), expected: 1000 * uint64(o.Int("expected")), interval: uint64(o.Int("checkpoint")),
		grace: o.Duration("grace"), checkpoint: o.Duration("checkpoint_timeout"), starvation: o.Duration("starvation"),
	}
}

const (
	// clientsMax bounds the clients and the open requests that are watched; further ones are not.
	clientsMax = 1 << 16
	// periods is how often the throughput is judged in a time as long as the grace, at most.
	periods = 5
	// deviations is by how many standard deviations it must be too low.
	deviations = 4
	// leastMean is how many answers busy clients must have told of on average to be compared.
	leastMean = 10
	// checkpointTrips and starvationTrips are the minimums of these options in measured round trips.
	checkpointTrips, starvationTrips = 32, 16
)

// monitor watches one fast instance, by what clients tell.
type monitor struct {
	limits
	instance uint64
	bar      uint64 // requests per 1,000 s
	executed func(protocols.RequestKey) bool
	heard    protocols.Time // the last feedback
	began    protocols.Time // the first one
	trip     time.Duration  // between the replicas; 0 on a fast network
	first    uint64         // length of the history then

	counted protocols.Time // when the period of the throughput begins
	answers uint64         // told of in it
	length  uint64         // of the history when it began

	stable uint64         // position of the last stable checkpoint
	calm   protocols.Time // when no further one was due

	open    []told // oldest first
	starved bool

	compared protocols.Time // when the period of fairness began
	clients  map[protocols.NodeID]*account
}

// told is a request that its client has sent.
type told struct {
	key protocols.RequestKey
	at  protocols.Time
}

// account is what a client has told of its answers.
type account struct {
	timestamp uint64 // of the last one
	at        protocols.Time
	count     uint64 // in the period of fairness
	waited    time.Duration
}

func newMonitor(l limits, instance uint64, now protocols.Time, bar uint64, executed func(protocols.RequestKey) bool) *monitor {
	return &monitor{
		limits: l, instance: instance, bar: bar, executed: executed,
		began: now, heard: now, counted: now.Add(l.grace), calm: now, compared: now, clients: make(map[protocols.NodeID]*account),
	}
}

// sent notes that a client waits for a request.
func (w *monitor) sent(k protocols.RequestKey, now protocols.Time) {
	if w.heard = now; len(w.open) < clientsMax {
		w.open = append(w.open, told{k, now})
	}
	w.forgetServed()
}

func (w *monitor) forgetServed() {
	for len(w.open) > 0 && w.executed(w.open[0].key) {
		w.open = w.open[1:]
	}
}

// answered notes that a client has had five more answers.
func (w *monitor) answered(k protocols.RequestKey, waited time.Duration, now protocols.Time) {
	w.heard = now
	a := w.clients[k.Client]
	if !w.executed(k) || a != nil && k.Timestamp < a.timestamp+every {
		return
	}
	if now > w.counted {
		w.answers += every
	}
	if a == nil {
		if len(w.clients) == clientsMax {
			return
		}
		a = new(account)
		w.clients[k.Client] = a
	} else if w.starves(a.at) {
		w.starved = true
	}
	a.timestamp, a.at, a.count, a.waited = k.Timestamp, now, a.count+1, a.waited+waited
}

// verdict says why the instance has to end, or nothing. length is that of the history, and stable of its stable part.
func (w *monitor) verdict(now protocols.Time, length, stable uint64) string {
	checkpoint := stable != w.stable
	if w.stable = stable; checkpoint || length < stable+w.interval {
		w.calm = now
	}
	switch {
	case now.Sub(w.heard) >= w.grace: // idle
	case w.starved:
		return NoteStarved
	case w.stuck():
		return NoteStuck
	case w.slow(checkpoint, length):
		return NoteSlow
	case w.unfair():
		return NoteUnfair
	}
	return ""
}

// starves reports whether a request was overdue already at a time, and is not executed yet. The time is when another client told of
// an answer, and it has had five more since.
func (w *monitor) starves(since protocols.Time) bool {
	w.forgetServed()
	return len(w.open) > 0 && since.Sub(w.open[0].at) >= max(w.starvation, starvationTrips*w.trip)
}

// stuck reports whether a checkpoint has been due for too long, while clients went on.
func (w *monitor) stuck() bool {
	return w.heard.Sub(w.calm) >= max(w.checkpoint, checkpointTrips*w.trip)
}

// slow judges a period of the throughput if it is time, and reports whether it was too low. Periods end with feedback, so
// that the silence after the last request is not in them.
func (w *monitor) slow(checkpoint bool, length uint64) bool {
	period := w.heard.Sub(w.counted)
	if period <= 0 {
		w.length = length
	}
	if period < w.grace/periods || !checkpoint && period < w.checkpoint {
		return false
	}
	got := min(w.answers, length-w.length) // a client that skips timestamps tells of more than there were
	if rateOf(got, period) >= w.bar {
		w.counted, w.answers, w.length = w.heard, 0, length
		return false
	}
	// The period goes on while chance may be the cause: n requests, told of in fives, vary by the root of 5n.
	return rateOf(got+deviations*root(every*(got+every)), period) < w.bar
}

// root is a square root, rounded up.
func root(n uint64) uint64 {
	return uint64(sort.Search(1<<30, func(r int) bool { return uint64(r)*uint64(r) >= n }))
}

// unfair ends a period of fairness if it is time, and reports whether a busy client was outside of the band.
func (w *monitor) unfair() bool {
	period := w.heard.Sub(w.compared)
	if period < w.grace {
		return false
	}
	busy, sum, least, most := uint64(0), uint64(0), ^uint64(0), uint64(0)
	for id, a := range w.clients { //lint:allow determinism sums and extremes do not depend on the order
		if a.waited >= period*3/4 {
			busy, sum, least, most = busy+1, sum+a.count, min(least, a.count), max(most, a.count)
		}
		if a.count == 0 {
			delete(w.clients, id)
		}
		a.count, a.waited = 0, 0
	}
	w.compared = w.heard
	if w.band == 0 || busy == 0 || sum < leastMean*busy {
		return false
	}
	return 1000*max(most*busy-sum, sum-least*busy) > w.band*sum
}
