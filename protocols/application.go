// SPDX-License-Identifier: Apache-2.0

package protocols

import "io"

// Verify reports whether a signature is valid, for use during Apply. It is a pure function, so execution stays
// deterministic. Replicas usually have the result cached, because they verified the signature on receipt.
type Verify func(c SigCheck) bool

// Application is the replicated deterministic state machine. Apply is the only method that changes the data that Root
// covers. It reads no clock, draws no randomness and never lets map iteration order affect its state or result.
//
// A version is the number of operations applied since genesis; Restore sets the version to that of the snapshot. The
// application keeps the undo data for every version above the last version that was passed to Release; the caller
// bounds the number of such versions.
type Application interface {
	// Checks appends the signature checks that op is expected to need in the current state. It is only an optimisation;
	// the checks that Apply itself makes are authoritative.
	Checks(dst []SigCheck, op []byte) []SigCheck
	// Apply executes the next operation and returns its result. An invalid operation counts as applied; the result
	// describes the error. Apply never panics on any input. The result has at most MaxOperation bytes (every replica
	// replaces a longer result with the same error message) and must not be changed by later calls. The application must
	// copy any part of op that it retains, because op aliases a message that may hold a whole batch.
	Apply(op []byte, verify Verify) []byte
	// Query answers a read of the current state without changing it.
	Query(q []byte) []byte

	// Version is the number of operations applied since genesis.
	Version() uint64
	// Rollback undoes all operations above version v. It fails if v is below the last version that was passed to Release,
	// or above the current version.
	Rollback(v uint64) error
	// Release declares that no operation at or below version v will be rolled back.
	Release(v uint64)

	// Snapshot writes the current state. Restore replaces the whole state with a snapshot read from r, or fails and
	// leaves the state unusable until a Restore succeeds. Both are deterministic: equal states give equal bytes. The
	// memory that Restore allocates is bounded by the amount of data that it reads.
	Snapshot(w io.Writer) error
	Restore(r io.Reader) error
	// Root is a digest of the state that is equal on all correct replicas at
	// equal version.
	Root() Digest
}

// Attributed may be implemented by an Application that needs the client's identity. ApplyFrom is then called instead of
// Apply. The protocol guarantees that the given client submitted the operation.
type Attributed interface {
	ApplyFrom(client NodeID, op []byte, verify Verify) []byte
}

// Load is a load generator: it decides which operations the clients of one process invoke, and when. It runs on the
// clients' host and obeys the same determinism rules as a Node.
type Load interface {
	// Start is called once. Clients are named by their index 0..clients-1.
	Start(env LoadEnv, clients int)
	// Wake is called at the time asked for by LoadEnv.WakeAt.
	Wake(now Time)
	// Completed reports the result of an operation. The Load records latencies itself, through LoadEnv.Record.
	Completed(client int, c Completion)
}

// Auditor may be implemented by an Application that has invariants of its own.
type Auditor interface {
	// Audit returns nil, or an error that names the violated invariant and the rows and amounts involved. It is read-only
	// and may scan the whole state, so it is not part of execution. Observers call it at checkpoints and at the end of a
	// run, outside virtual time.
	Audit() error
}

// Restarter is a Load that tolerates a crash of its clients' process.
type Restarter interface {
	Load
	// Restarted is called instead of Start after the clients restart. Outstanding operations never complete, and may or
	// may not be executed. Pending wake-ups are cancelled. It returns an error if the load cannot continue.
	Restarted() error
}

// LoadEnv is the host's interface to a Load.
type LoadEnv interface {
	Now() Time
	// Clock is the wall clock of the host, like Env.Clock. A workload needs it if its operations carry deadlines in
	// ledger time.
	Clock() Time
	// WakeAt asks for one Wake at t (now or later). A second call replaces the
	// first.
	WakeAt(t Time)
	// Invoke starts an operation of a client. Each client may have at most Entry.Outstanding operations in progress.
	Invoke(client int, id uint64, op []byte)
	// Scheme returns the signature scheme for the accounts that the workload simulates.
	Scheme() AppScheme
	// Stream returns the seed of a separate random stream for the named purpose. The seed depends only on the purpose and
	// the run seed.
	Stream(purpose string) (seed1, seed2 uint64)
	// Record reports one finished, failed or timed-out operation.
	Record(s Sample)
}

// Outcome describes how an operation ended for its initiator.
type Outcome uint8

// Outcomes.
const (
	// Done: a result was accepted and the application reported success.
	Done Outcome = iota
	// Rejected: the operation was ordered, but the application's rules rejected it.
	Rejected
	// TimedOut: no result arrived within the timeout, or before the run ended. The recorded latency is the time until
	// then, which is only a lower bound (a censored sample).
	TimedOut
	// Dropped: the generator had reached its own limit and did not submit the operation.
	Dropped
)

// Sample is one operation as its initiator saw it. Times are Env.Now times.
type Sample struct {
	// Class of the operation, an index into the workload's class names.
	Class uint8
	// The operation was due for submission at time Intended, was submitted at time Sent, and ended at time Finished.
	// Latency is measured from Intended.
	Intended, Sent, Finished Time
	Outcome                  Outcome
	// Retransmissions counts how often the client resent the operation.
	Retransmissions int
	// Stalled reports that the operation was sent late or never because all clients were waiting for an unresponsive
	// system. The delay is then attributed to the system, not to the load generator.
	Stalled bool
	// Work is the kind of useful work that the operation completed, such as a settled auction. It is a 1-based index into
	// the workload's list of outcomes; 0 means none.
	Work uint8
	// StoryEvents is a bit set of the workload events that the operation's result confirmed. The bits follow the order of
	// the workload's list of events.
	StoryEvents uint16
}
