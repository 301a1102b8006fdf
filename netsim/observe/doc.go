// SPDX-License-Identifier: Apache-2.0

// Package observe checks runs: it watches the events that nodes emit and reports which invariants held. A [Checker] is
// a protocols.Observer and bundles
//
//   - agreement: correct replicas execute the same requests in the same order;
//     no slot is decided in two ways, by one replica or by two, also across
//     restarts;
//   - integrity: a request is executed once, and no replica skips one;
//   - validity: a request executed for a correct client was invoked by it, and a request whose result a correct client
//     accepts was executed by a correct replica;
//   - root: equal state roots at equal index;
//   - application: its own invariants, if it has any ([Checker.Audit]), at
//     checkpoints and at the end;
//   - promise: no correct node equivocates (contradicts an earlier message), also across restarts (of the message types
//     that declare it, see protocols.MessageType.Once);
//   - bounds: no correct node exceeds its declared memory bounds (protocols.Bounded), whenever the host samples them;
//   - liveness: every operation that a correct client invoked before a deadline was accepted by the end, and the system
//     never stalls under load while no fault is active;
//   - linearizability of client histories (optional): the order of the replicas
//     as a witness, replayed on an application of its own, in one pass; and
//     an independent model with porcupine ([Windows]).
//
// [NewProofs] is a separate observer of the invariant evidence, for message types that declare protocols.Evidence.
//
// An [Anarchy] checks no invariant. It reports when the faults of a run exceeded the XFT model, and thus whether the
// Checker's verdicts count against the protocol.
//
// Only correct nodes are checked. A replica that runs an adversary, or that lost its log without detecting the loss,
// must not be declared correct.
//
// # Verdicts
//
// Each property is true, false or undecided. Undecided is never a pass: it means that the check was disabled or had no
// input (then it is listed in Report.Unchecked), or that it gave up (a reason is in Report.Notes).
//
// # Order, speculation and restarts
//
// With immediate finality an executed request is checked at once and may not be rolled back. With speculative finality
// a replica's order counts up to the index that it reported as final. The first correct replica to get to an index
// fixes the agreed order there.
//
// A replica's index advances by one. It may jump to an index by EventTransfer, but not beyond what a correct replica
// has executed; and it may begin again at 1, as when a replica restarts and replays its log. If the host reports
// restarts (Config.Restarts and [Checker.Restarted]), returning to 1 without a restart is an error.
//
// # Memory
//
// Memory is bounded, whatever the length of the run: the agreed order is kept for the last Window requests and as a
// chain of hashes every 1,024 before that, against which a straggler is still checked; decided slots are kept for the
// last Window of each instance; of each node its last 256 promises at least, of all together about 262,144 for clusters
// of up to 1,024; roots for the last 4,096 checkpoints; of a client only the outstanding requests, and the intervals of
// timestamps that were executed.
//
// Except for porcupine, the checks run inside the simulation. They do not affect it, unless the host stops at the first
// violation.
package observe
