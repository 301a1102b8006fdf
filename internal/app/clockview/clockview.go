// SPDX-License-Identifier: Apache-2.0

// Package clockview shares a ledger's last tick (the transaction that last advanced ledger time) with three kinds of
// reader: monitoring, the clock agents, and the collectors of clock readings. The last two are in package agents.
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
	// Interval is the longest regular time between two ticks.
	Interval time.Duration
}

// View shares the Position of a replica's ledger with the clock agent of that replica. Monitoring reads the state of
// the ledger and the clock from the View. It is safe for concurrent use.
type View struct {
	// Origin has the same value as agents.ClockConfig.Origin.
	Origin protocols.Time

	position    atomic.Pointer[Position]
	requestedAt atomic.Int64  // wall clock at the last request for a clock reading
	signedTick  atomic.Uint64 // number of the last tick for which a requested reading was signed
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

// RecordRequest records the wall-clock time at which a collector requested a clock reading.
func (v *View) RecordRequest(now protocols.Time) { v.requestedAt.Store(int64(now)) }

// RecordSigned records that the clock agent has signed a requested clock reading for the given tick.
func (v *View) RecordSigned(tick uint64) { v.signedTick.Store(tick) }

// Status is the state of ledger time at one validator.
type Status struct {
	// OverdueMS is how long the next tick has been overdue, according to the validator's clock.
	OverdueMS uint64 `json:"overdue_ms"`
	// Requested is true if a collector has requested a reading in the last five seconds.
	Requested bool `json:"requested"`
	// Signed is true if this validator has signed a clock reading for the ledger's next clock tick, at the request of a
	// node that collects such readings.
	Signed bool `json:"signed"`
}

// Status returns the state at wall-clock time now, or nil if no position has been stored.
func (v *View) Status(now protocols.Time) *Status {
	p := v.Load()
	if p == nil {
		return nil
	}
	due := uint64(max(now.Sub(v.Origin)-p.Interval, 0).Milliseconds())
	return &Status{
		OverdueMS: due - min(due, p.Reading),
		Requested: now.Sub(protocols.Time(v.requestedAt.Load())) < 5*time.Second,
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
