// SPDX-License-Identifier: Apache-2.0

// Package observe checks the invariants of a run. Create a [Checker] with [New], add it to the host's observers, and
// call [Checker.Report] after the run has finished. From the events that nodes emit, it checks:
//
//   - agreement: correct replicas execute the same requests in the same order;
//     no slot is decided in two ways, by one replica or by two, also across
//     restarts;
//   - integrity: a request is executed once, and no replica skips one;
//   - validity: a request executed for a correct client was invoked by it, and a request whose result a correct client
//     accepts was executed by a correct replica;
//   - root: equal state roots at equal index;
//   - application: the application's own invariants, if it has any ([Checker.Audit]), at
//     checkpoints and at the end;
//   - promise: no correct node equivocates (contradicts an earlier message), also across restarts (of the message types
//     that declare it, see protocols.MessageType.Once);
//   - bounds: no correct node exceeds its declared memory bounds (protocols.Bounded), whenever the host samples them;
//   - liveness: every operation that a correct client invoked before a deadline was accepted by the end, and the system
//     never stalls under load while no fault is active;
//   - linearizability of client histories (optional): [History] replays the replicas' order on a separate application
//     in one pass, and [Windows] checks against an independent model with porcupine.
//
// [NewProofs] returns a separate observer, which checks that correct replicas act only on the messages that
// protocols.Evidence requires. [Gossip] checks accountable gossip.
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
// A replica's index advances by one. It may jump to an index by EventTransfer, but not beyond the agreed order.
// It may also return to 1, as when a replica restarts and replays its log. If the host reports
// restarts (Config.Restarts and [Checker.Restarted]), returning to 1 without a restart is an error.
//
// # Memory
//
// To bound its memory in long runs, the Checker keeps only:
//
//   - the last Config.Window requests of the agreed order, and one chain hash per 1,024 earlier requests, against which
//     a lagging replica is still checked;
//   - the last Config.Window decided slots of each instance;
//   - for the equivocation check, at least the last 256 messages of each node, and about 262,144 in total for clusters
//     of up to 1,024 nodes;
//   - the state roots of the last 4,096 checkpoints;
//   - each client's outstanding requests, and the ranges of its executed timestamps.
//
// Except for porcupine, the checks run inside the simulation. They do not affect it, unless the host stops at the first
// violation.
package observe
