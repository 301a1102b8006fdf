// SPDX-License-Identifier: Apache-2.0

package edgebft

import (
	"io"
	"math/rand/v2"

	"github.com/edgebft/edgebft/internal/app/statemachine"
	"github.com/edgebft/edgebft/workloads"
)

// StateMachine is a replicated application; see [NewApplication]. The methods of one value are never called
// concurrently. They must be deterministic: clocks, randomness and the iteration order of maps must not affect the
// state, the results or the snapshots.
//
// A state machine may also have the method Query(q []byte) []byte, with which followers answer reads from their own
// copy of the state. Query must not change the state. To change its behaviour in a running cluster, it may implement
// [workloads.Versioned].
type StateMachine interface {
	// Apply executes an operation and returns its result. Clients can send any bytes, so report an invalid operation in
	// the result. Apply must have no effects outside the state, because operations are replayed and may be rolled back.
	// It may retain op and reuse the result's memory.
	//
	// If Apply panics, its changes are discarded and the client receives an error text as the result. A result above
	// 1 MiB is also replaced by an error text, but the changes stay.
	Apply(op []byte) []byte
	// Snapshot writes the whole state. Equal states must give equal bytes. An error stops the replica.
	Snapshot(w io.Writer) error
	// Restore replaces the initial state of a new StateMachine with a snapshot, which the replica has already
	// authenticated. An error stops the replica.
	Restore(r io.Reader) error
}

// NewApplication adapts a state machine to all protocols, including those that execute speculatively. Add the result
// to [Program.Applications] and select it with --workload NAME.
//
// newState returns a new state machine in the initial state. It is called many times, also concurrently, and its
// results must not share variables.
//
// generate returns a random operation of at most 1 MiB, using only r. The commands that create load, such as sim, check
// and load, need it. It may be nil for an application that only serves real clients.
//
// Replicas take and hash a snapshot at every checkpoint, and roll back by restoring a snapshot and replaying
// operations, so the cost grows with the size of the state: see docs/operations/applications.md. For a large state,
// use [NewStoreApplication] instead.
func NewApplication(name string, newState func() StateMachine, generate func(r *rand.Rand) []byte) workloads.App {
	app := statemachine.App(name, func() statemachine.Machine { return newState() }, generate)
	if newState == nil {
		app.NewApplication = nil // Program rejects it at startup
	}
	return app
}
