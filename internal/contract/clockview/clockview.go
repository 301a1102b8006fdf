// SPDX-License-Identifier: Apache-2.0

// Package clockview shares a ledger's last tick (the transaction that last advanced ledger time) with three kinds of
// reader: monitoring, the clock agents, and the collectors of clock readings. The last two are in package agents.
// [ScriptTime] gives the agents the virtual time of a generated workload.
package clockview

import (
	"sync/atomic" //lint:allow determinism only real hosts use a view from several goroutines
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// Position describes the last tick of a ledger.
type Position struct {
	// Tick is the tick's number. The field Reading is the tick's time according to the validators' clocks, in ms. Paused
	// is the total time for which ledger time has been paused, in ms.
	Tick, Reading, Paused uint64
	// Rewound and RewindBelow are like the fields of market.LastTick.
	Rewound, RewindBelow uint64
	// Interval is the longest regular time between two ticks.
	Interval time.Duration
}

// View shares the Position of a replica's ledger with the clock agent of that replica. Monitoring reads the state of
// the ledger and the clock from the View. It is safe for concurrent use.
type View struct {
	// Monotonic is the host's monotonic clock. Set it before the first Store. Status requires it, because the wall clock
	// may itself be the reason why ledger time has stopped.
	Monotonic func() protocols.Time
	// Script is the virtual time that the clock reports in a steady start. It is nil if the clock reports wall time.
	Script *ScriptTime

	position    atomic.Pointer[Position]
	progress    atomic.Pointer[progress]
	requestedAt atomic.Pointer[protocols.Time] // time of the last request for a clock reading
	signedTick  atomic.Uint64                  // number of the last tick for which a requested reading was signed
}

// MaxDelay is how late a tick may be before ledger time counts as stopped.
const MaxDelay = 10 * time.Second

// progress describes the highest tick that the replica has executed.
type progress struct {
	tick      uint64
	nextDueAt protocols.Time
	stopCount uint64 // before this tick
}

// at returns how long the next tick is overdue, and the number of stops including a current one.
func (p *progress) at(now protocols.Time) (overdue time.Duration, stopCount uint64) {
	overdue, stopCount = max(now.Sub(p.nextDueAt), 0), p.stopCount
	if overdue >= MaxDelay {
		stopCount++
	}
	return overdue, stopCount
}

// Store publishes the position after an execution, a rollback or a state transfer. Calls must not overlap.
func (v *View) Store(p Position) {
	v.position.Store(&p)
	last := v.progress.Load()
	if v.Monotonic == nil || last != nil && p.Tick <= last.tick { // repeating a rolled-back tick is not progress
		return
	}
	now := v.Monotonic()
	next := progress{tick: p.Tick, nextDueAt: now.Add(p.Interval)}
	if last != nil {
		_, next.stopCount = last.at(now)
	}
	v.progress.Store(&next)
}

// Load returns the position, which is read-only. It returns nil before the first Store, and for a nil view.
func (v *View) Load() *Position {
	if v == nil {
		return nil
	}
	return v.position.Load()
}

// RecordRequest records that a collector has requested a clock reading.
func (v *View) RecordRequest() {
	if v.Monotonic != nil {
		v.requestedAt.Store(new(v.Monotonic()))
	}
}

// RecordSigned records that the clock agent has signed a requested clock reading for the given tick.
func (v *View) RecordSigned(tick uint64) { v.signedTick.Store(tick) }

// Status is the state of ledger time at one validator.
type Status struct {
	// OverdueMS is how long the next tick has been overdue. A restart resets it.
	OverdueMS uint64 `json:"overdue_ms"`
	// StopCount is the number of ticks since startup that were overdue by MaxDelay or more.
	StopCount uint64 `json:"stops,omitempty"`
	// Requested is true if a collector has requested a reading in the last five seconds.
	Requested bool `json:"requested"`
	// Signed is true if this validator has signed a clock reading for the ledger's next clock tick, at the request of a
	// node that collects such readings.
	Signed bool `json:"signed"`
}

// Status returns the current state. It returns nil before the first Store, and for a nil view.
func (v *View) Status() *Status {
	p := v.Load()
	if p == nil || v.progress.Load() == nil {
		return nil
	}
	now, requestedAt := v.Monotonic(), v.requestedAt.Load()
	overdue, stopCount := v.progress.Load().at(now)
	return &Status{
		OverdueMS: uint64(overdue.Milliseconds()), StopCount: stopCount,
		Requested: requestedAt != nil && now.Sub(*requestedAt) < 5*time.Second,
		Signed:    v.signedTick.Load() == p.Tick+1,
	}
}

// Observation is the information that a portal gives to its clock collector. The collector gathers the validators'
// clock readings, and submits them as ticks that advance ledger time.
type Observation struct {
	// Tick and Now are the number and the clock reading of the last tick in the portal's verified copy of the ledger.
	Tick, Now uint64
	// Age is the time that has passed since the last tick's clock reading (the field Now), or 0 if it is unknown. It is
	// measured by the portal's own clock. The collector uses Age only at startup, when this portal itself may have
	// submitted the last tick.
	Age time.Duration
	// The field Submitted counts the operations that the portal has submitted, excluding clock ticks.
	Submitted uint64
	// Paused is the total time for which ledger time has been paused, in ms.
	Paused uint64
}
