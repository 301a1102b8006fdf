// SPDX-License-Identifier: Apache-2.0

// Package monitor keeps the recent history of consensus as a portal observes it: throughput, latency, view changes, and
// switches between sub-protocols. The data is for display only; the validators' status reports are not authenticated.
package monitor

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"
)

const (
	maxSamples = 180
	maxEvents  = 64
	// minClockStep is the smallest change of the wall clock that moves the history.
	minClockStep = time.Second
)

// Position identifies a view and its leader. For a protocol that switches between sub-protocols (a composition), View
// is the number of the running instance.
type Position struct {
	Epoch, View uint64
	Leader      int
}

// Validator is the status report of one validator.
type Validator struct {
	Position
	ID        int
	Up, Ready bool
	Height    uint64
}

// Sample holds the statistics of one interval. The field Time is the end of the interval, in Unix seconds.
type Sample struct {
	Time       float64 `json:"time"`
	Throughput float64 `json:"throughput"`
	// Latency is the mean in ms, or nil if no request completed.
	Latency *float64 `json:"latency"`
}

// Event is a view change, a switch between sub-protocols, or the failure or recovery of a validator.
type Event struct {
	Time  float64 `json:"time"`
	Label string  `json:"label"`
}

// Snapshot is the current state and its history, oldest first.
type Snapshot struct {
	Protocol string
	F        int
	// Agreed is the latest position that f+1 validators report, or nil. Agreed.Leader is -1 if the position has no
	// leader.
	Agreed *Position
	// Instance names the sub-protocol at the agreed position, such as "backup". It is empty unless the protocol is a
	// composition.
	Instance   string
	Validators []Validator
	Samples    []Sample
	Events     []Event
}

// Monitor records consensus statistics and events. It is safe for concurrent use.
type Monitor struct {
	instanceKinds []string
	// elapsed subtracts two times by their monotonic readings. Tests replace it, because they cannot step the wall clock.
	elapsed func(now, earlier time.Time) time.Duration

	mu                  sync.Mutex
	state               Snapshot
	lastAgreedPosition  *Position // the last agreed position, retained while the validators disagree
	origin              time.Time // the history is dated by the monotonic time since this reading
	lastSampleAt        time.Time
	appliedAtLastSample uint64
	completedCount      int
	totalLatency        time.Duration
}

// New returns a monitor. For a composed protocol, the second argument lists the sub-protocols in the order in which the
// protocol cycles through them.
func New(protocol string, instances []string) *Monitor {
	return &Monitor{instanceKinds: instances, elapsed: time.Time.Sub, state: Snapshot{Protocol: protocol}}
}

// Complete records the latency of one request.
func (m *Monitor) Complete(latency time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.completedCount++
	m.totalLatency += latency
}

// Sample ends the current interval and records its statistics. The argument "applied" is the total number of
// transactions that the ledger has executed.
func (m *Monitor) Sample(now time.Time, applied uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	at, interval := m.advanceTo(now), m.elapsed(now, m.lastSampleAt)
	if !m.lastSampleAt.IsZero() && interval > 0 && applied >= m.appliedAtLastSample {
		s := Sample{Time: at, Throughput: float64(applied-m.appliedAtLastSample) / interval.Seconds()}
		if m.completedCount > 0 {
			s.Latency = new(float64(m.totalLatency) / float64(time.Millisecond) / float64(m.completedCount))
		}
		m.state.Samples = appendBounded(m.state.Samples, s, maxSamples)
	}
	m.lastSampleAt, m.appliedAtLastSample, m.completedCount, m.totalLatency = now, applied, 0, 0
}

// Observe records the validators' reports, which must not be modified afterwards.
func (m *Monitor) Observe(now time.Time, f int, validators []Validator) {
	m.mu.Lock()
	defer m.mu.Unlock()
	at := m.advanceTo(now)
	s := &m.state
	event := func(format string, args ...any) {
		s.Events = appendBounded(s.Events, Event{at, fmt.Sprintf(format, args...)}, maxEvents)
	}
	for _, v := range validators {
		switch {
		case !slices.ContainsFunc(s.Validators, func(old Validator) bool { return old.ID == v.ID && old.Up != v.Up }):
		case v.Up:
			event("Validator %d up", v.ID)
		default:
			event("Validator %d down", v.ID)
		}
	}
	p := m.agreedPosition(f, validators)
	s.F, s.Validators, s.Agreed, s.Instance = f, validators, p, ""
	if p == nil {
		return
	}
	s.Instance = m.instanceKind(p.View)
	switch old := m.lastAgreedPosition; {
	case old == nil || *old == *p:
	case old.Epoch != p.Epoch:
		event("Reconfiguration %d", p.Epoch)
	case s.Instance != "" && old.View != p.View:
		event("Switch to %s (%d)", s.Instance, p.View)
	case p.Leader >= 0:
		event("View change: leader %d", p.Leader)
	}
	m.lastAgreedPosition = p
}

// advanceTo returns the Unix time at which to record an entry. If the wall clock has stepped, it moves the history by
// the same amount, so that the entries keep their order and their ages.
func (m *Monitor) advanceTo(now time.Time) float64 {
	if m.origin.IsZero() {
		m.origin = now
	}
	expected := m.origin.Round(0).Add(m.elapsed(now, m.origin)) // Round(0) strips the monotonic reading
	step := now.Sub(expected)
	if step.Abs() < minClockStep {
		return unixSeconds(expected)
	}
	s := &m.state
	s.Samples, s.Events = slices.Clone(s.Samples), slices.Clone(s.Events) // snapshots share the old lists
	for i := range s.Samples {
		s.Samples[i].Time += step.Seconds()
	}
	for i := range s.Events {
		s.Events[i].Time += step.Seconds()
	}
	m.origin = now
	return unixSeconds(now)
}

// instanceKind returns the name of the sub-protocol that runs in the given instance. Instances are numbered from 1.
func (m *Monitor) instanceKind(instance uint64) string {
	if len(m.instanceKinds) == 0 {
		return ""
	}
	return m.instanceKinds[(instance-1)%uint64(len(m.instanceKinds))]
}

func (m *Monitor) agreedPosition(f int, validators []Validator) (latest *Position) {
	votes := make(map[Position]int)
	for _, v := range validators {
		if !v.Up {
			continue
		}
		p := v.Position
		if len(m.instanceKinds) > 0 {
			p.View = max(p.View, 1) // validators report 0 until they first switch sub-protocols
			if m.instanceKind(p.View) != "backup" {
				p.Leader = -1 // only the Backup sub-protocol has a leader; this leader is from an earlier instance
			}
		}
		if !slices.ContainsFunc(validators, func(x Validator) bool { return x.ID == p.Leader }) {
			p.Leader = -1
		}
		if votes[p]++; votes[p] <= f {
			continue
		}
		if latest == nil || cmp.Or(cmp.Compare(p.Epoch, latest.Epoch), cmp.Compare(p.View, latest.View)) > 0 {
			latest = &p
		}
	}
	return latest
}

// Snapshot returns the current state, which the caller must not modify.
func (m *Monitor) Snapshot() Snapshot {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.state
}

// appendBounded appends x, and drops the oldest elements beyond the limit. It never overwrites an element, so snapshots
// may share the list.
func appendBounded[T any](list []T, x T, limit int) []T {
	return append(list[max(0, len(list)+1-limit):], x)
}

func unixSeconds(t time.Time) float64 { return float64(t.UnixMilli()) / 1000 }
