// SPDX-License-Identifier: Apache-2.0

package edgebft

import (
	"fmt"
	"io"
	"math/rand/v2"
	"reflect"

	"github.com/edgebft/edgebft/internal/app/statemachine"
	"github.com/edgebft/edgebft/workloads"
)

// StateMachine is a replicated application; see [NewApplication]. The methods of one value are never called
// concurrently. They must be deterministic: clocks, randomness and the iteration order of maps must not affect the
// state, the results or the snapshots.
//
// A state machine may also have the method Query(q []byte) []byte, with which followers answer reads from their own
// copy of the state. Query must not change the state. A state machine whose behaviour has to change in a running
// cluster may implement [workloads.Versioned].
type StateMachine interface {
	// Apply executes an operation and returns its result. Clients can send any bytes, so report an invalid operation in
	// the result. Apply must have no effects outside the state, because operations are replayed and may be rolled back.
	// Apply may retain op and reuse the result's memory.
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
// generate returns a random operation of at most 1 MiB, using only r. The commands "sim", "check", "load" and others
// that create load need this function. generate may be nil for an application that only serves real clients.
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

// ApplicationOf builds an application from the type that newValue returns, so that a program registers both kinds of
// application in the same way. The type's methods select the kind:
//   - A method Apply(s *Store, op []byte) []byte is passed to [NewStoreApplication], with the optional method Query.
//   - A type that implements [StateMachine] is passed to [NewApplication], with newValue as its constructor.
//
// A type of the first kind must keep all state in the Store, because all stores share one value of the type.
// ApplicationOf calls newValue. It panics if the result is of neither kind, or if Query and Apply have different
// signatures.
func ApplicationOf(name string, newValue func() any, generate func(r *rand.Rand) []byte) workloads.App {
	switch v := newValue().(type) {
	case interface{ Apply(*Store, []byte) []byte }:
		if q, ok := v.(interface{ Query(*Store, []byte) []byte }); ok {
			return NewStoreApplication(name, v.Apply, q.Query, generate)
		}
		panicIfHasQuery(name, v)
		return NewStoreApplication(name, v.Apply, nil, generate)
	case StateMachine:
		if _, ok := v.(interface{ Query([]byte) []byte }); !ok {
			panicIfHasQuery(name, v)
		}
		return NewApplication(name, func() StateMachine { return newValue().(StateMachine) }, generate)
	default:
		panic(fmt.Sprintf("application %q: the type %T needs the method Apply(*edgebft.Store, []byte) []byte, or the "+
			"methods of edgebft.StateMachine; return a pointer if its methods have pointer receivers", name, v))
	}
}

// panicIfHasQuery panics if v has a method Query. The caller has found no Query with the expected signature, so
// followers would silently ignore the method.
func panicIfHasQuery(name string, v any) {
	if _, ok := reflect.TypeOf(v).MethodByName("Query"); ok {
		panic(fmt.Sprintf("application %q: the method Query of %T must have the signature of its method Apply", name, v))
	}
}
