// SPDX-License-Identifier: Apache-2.0

package agents

import (
	"sync/atomic" //lint:allow determinism only real hosts use a view from several goroutines
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// Position describes the last tick of a ledger.
type Position struct {
	// Tick is its number, Reading its time by the validators' clocks in ms, and Paused the total of all pauses in ms.
	Tick, Reading, Paused uint64
	// Interval is the longest regular time between two ticks.
	Interval time.Duration
}

// View passes the position of a replica's ledger to its clock, and the state of both to monitoring. It is safe for
// concurrent use.
type View struct {
	// Origin is ClockConfig.Origin.
	Origin protocols.Time

	position    atomic.Pointer[Position]
	requestedAt atomic.Int64  // wall clock at the last request for a reading
	signedTick  atomic.Uint64 // the last tick that was signed as requested
}

// Store publishes the position after an execution, a rollback or a state transfer.
func (v *View) Store(p Position) { v.position.Store(&p) }

// Load returns the position, which is read-only. It returns nil before the first Store, and for a nil view.
func (v *View) Load() *Position {
	if v == nil {
		return nil
	}
	return v.position.Load()
}

// ClockStatus is the state of ledger time at one validator.
type ClockStatus struct {
	// OverdueMS is how long the next tick has been overdue by the validator's clock.
	OverdueMS uint64 `json:"overdue_ms"`
	// Requested is true if a collector has requested a reading in the last five seconds.
	Requested bool `json:"requested"`
	// Signed is true if a collector has requested and received a reading for the next tick.
	Signed bool `json:"signed"`
}

// Status returns the state at wall-clock time now, or nil if no position has been stored.
func (v *View) Status(now protocols.Time) *ClockStatus {
	p := v.Load()
	if p == nil {
		return nil
	}
	due := uint64(max(now.Sub(v.Origin)-p.Interval, 0).Milliseconds())
	return &ClockStatus{
		OverdueMS: due - min(due, p.Reading),
		Requested: now.Sub(protocols.Time(v.requestedAt.Load())) < 5*time.Second,
		Signed:    v.signedTick.Load() == p.Tick+1,
	}
}
