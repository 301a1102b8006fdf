// SPDX-License-Identifier: Apache-2.0

package contention

import (
	"github.com/edgebft/edgebft/experiments/internal/tally"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/commute"
)

// Meter observes the invocations and completions of client operations. Its methods must be called in time order,
// although the times may deviate from that order by the clock skew between hosts. It is not safe for concurrent use.
type Meter struct {
	keysTouchedBy commute.Func
	spans         tally.Spans[meterCounts]

	openOps             map[operationKey][]commute.Touch
	openOpsByClient     map[protocols.NodeID]int // the number of open operations per client
	useByKey            map[uint64]*keyUse
	conflictingKeyCount int // keys on which two open operations conflict

	reusableTouchSlices [][]commute.Touch
}

type meterCounts struct {
	lastEventTime          protocols.Time
	busyClientNanos        int64 // the number of clients with an open operation, integrated over time, in ns
	invocations, conflicts int64
}

type operationKey struct {
	client protocols.NodeID
	id     uint64
}

// keyUse counts the open operations that touch a key.
type keyUse struct {
	total       int
	byMode      [commute.Modes]int
	conflicting bool
}

func (u *keyUse) hasConflict() bool {
	if u.total < 2 || u.byMode[commute.Exclusive] > 0 {
		return u.total > 1
	}
	return u.byMode[commute.Read] > 0 && u.byMode[commute.Add] > 0
}

// NewMeter returns a Meter for the interval [from, to). The callback "touches" returns the keys that an operation
// accesses. If that function is nil, semantic conflicts are not measured.
func NewMeter(touches commute.Func, from, to protocols.Time) *Meter {
	return &Meter{
		keysTouchedBy: touches, spans: tally.New[meterCounts](from, to),
		openOps: make(map[operationKey][]commute.Touch), openOpsByClient: make(map[protocols.NodeID]int),
		useByKey: make(map[uint64]*keyUse),
	}
}

// MoveWindow measures the interval [from, to) instead, and prepares for a later window that starts at "standby". All
// three times must be in the future, except that "from" may be the value of "standby" in the previous call.
func (m *Meter) MoveWindow(from, to, standby protocols.Time) { m.spans.Move(from, to, standby) }

// accumulateBusyTime accumulates busyClientNanos up to the given time.
func (m *Meter) accumulateBusyTime(at protocols.Time) {
	for i := range m.spans {
		s := &m.spans[i]
		if from, to := max(s.Counts.lastEventTime, s.From), min(at, s.To); to > from {
			s.Counts.busyClientNanos += int64(len(m.openOpsByClient)) * int64(to-from)
			s.Counts.lastEventTime = to
		}
	}
}

// Invoked records that a client has started an operation with the given id.
func (m *Meter) Invoked(at protocols.Time, client protocols.NodeID, id uint64, op []byte) {
	m.accumulateBusyTime(at)
	m.openOpsByClient[client]++
	var list []commute.Touch
	if n := len(m.reusableTouchSlices); n > 0 {
		list, m.reusableTouchSlices = m.reusableTouchSlices[n-1], m.reusableTouchSlices[:n-1]
	}
	if m.keysTouchedBy != nil {
		list = m.keysTouchedBy(list, op)
	}
	m.openOps[operationKey{client, id}] = list
	for _, t := range list {
		m.updateKeyUse(t, 1)
	}
	for i := range m.spans {
		if s := &m.spans[i]; s.Contains(at) {
			s.Counts.invocations++
			if m.conflictingKeyCount > 0 {
				s.Counts.conflicts++
			}
		}
	}
}

func (m *Meter) updateKeyUse(t commute.Touch, by int) {
	u := m.useByKey[t.Key]
	if u == nil {
		u = new(keyUse)
		m.useByKey[t.Key] = u
	}
	u.total += by
	u.byMode[t.Mode] += by
	if now := u.hasConflict(); now != u.conflicting {
		u.conflicting = now
		if now {
			m.conflictingKeyCount++
		} else {
			m.conflictingKeyCount--
		}
	}
	if u.total == 0 {
		delete(m.useByKey, t.Key)
	}
}

// Completed records that an operation has returned or was abandoned.
func (m *Meter) Completed(at protocols.Time, client protocols.NodeID, id uint64) {
	key := operationKey{client, id}
	list, ok := m.openOps[key]
	if !ok {
		return
	}
	m.accumulateBusyTime(at)
	delete(m.openOps, key)
	if m.openOpsByClient[client]--; m.openOpsByClient[client] == 0 {
		delete(m.openOpsByClient, client)
	}
	for _, t := range list {
		m.updateKeyUse(t, -1)
	}
	m.reusableTouchSlices = append(m.reusableTouchSlices, list[:0])
}

// Restarted records that a client has restarted, and so has lost its open operations.
func (m *Meter) Restarted(at protocols.Time, client protocols.NodeID) {
	if m.openOpsByClient[client] == 0 {
		return
	}
	for key := range m.openOps { //lint:allow determinism all of the client's operations are removed
		if key.client == client {
			m.Completed(at, client, key.id)
		}
	}
}

// Report sets the fields Overlap and Conflict of r.
func (m *Meter) Report(r *result.Contention) {
	w := m.spans.Window()
	m.accumulateBusyTime(w.To)
	r.Overlap = result.FixedRatio(w.Counts.busyClientNanos, max(int64(w.To-w.From), 1))
	if m.keysTouchedBy != nil && w.Counts.invocations > 0 {
		share := result.FixedRatio(w.Counts.conflicts, w.Counts.invocations)
		r.Conflict = &share
	}
}
