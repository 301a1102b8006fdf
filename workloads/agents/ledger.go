// SPDX-License-Identifier: Apache-2.0

package agents

// Report is one replica's signed clock reading.
type Report struct {
	Replica   int
	Time      uint64 // ms
	Signature [64]byte
}

// Verdict is the result of a tick.
type Verdict uint8

// Verdicts.
const (
	// Applied: time advanced.
	Applied Verdict = iota
	// NotAhead: the readings are not ahead of ledger time.
	NotAhead
	// Short: there were too few valid readings.
	Short
	// Passed: this tick had already been applied.
	Passed
	// Early: an earlier tick is missing.
	Early
)

// Ledger is the interface of the agents to the replicated state machine.
type Ledger struct {
	// Message returns the bytes that a replica signs to report a reading for a tick. The parameter now is the reading in
	// ms.
	Message func(tick, now uint64) []byte
	// Tick builds the operation that carries the reports, which are given in
	// ascending order of replica.
	Tick func(tick uint64, reports []Report) ([]byte, error)
	// Verdict interprets the result of a tick operation.
	Verdict func(result []byte) Verdict
	// Ask is an operation that reads the ledger's last tick and time, and Answer decodes its result. A collector needs
	// this query if its own tick number is behind the ledger's at startup, and the clocks have also lost their state.
	// Both fields are optional: without them, the collector finds the last tick by submitting ticks that have no reports.
	Ask    []byte
	Answer func(result []byte) (tick, now uint64, ok bool)
}
