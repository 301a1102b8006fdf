// SPDX-License-Identifier: Apache-2.0

// Package roster lets a committee order who is a member of the gossip of package pag.
//
//	monitor  VERDICT   -> Clerk    a proof about a member or a source
//	node     PETITION  -> Clerk    it wants to join or to leave
//	Clerk    [Minutes] -> ledger   both as an operation, through a client of any protocol
//	ledger   [Decision] -> Clerk   the epochs that follow
//	Clerk    EPOCH     -> members  they accept what Faulty+1 clerks say
//
// A [Ledger] is an application around another one, so it runs under every protocol. Each replica
// checks a verdict itself (pag.Prove), with nothing but the public keys and the epochs, which are
// replicated state under the root. One that proves nothing, comes twice, or is about silence before the
// node came back changes nothing. Reads of the inner application keep their proofs (ProvenQuery, Open).
//
// # When an epoch begins
//
// The ledger has no clock. A clerk signs the round that it is in; when somebody has to leave or join, and
// all clerks but Faulty have told their round since, the next epoch begins Config.Lead rounds after the
// median of these. That lies between what two correct clerks told, so nobody can put an epoch into the
// past or far into the future. One epoch removes all nodes that were convicted until then. The next one is made when
// it has begun, not before: nodes that leave and come back all the time cannot hurry the others.
//
// # Decisions
//
//   - Where the replicas change, the clerks beside the present ones count ([Seat]). A new one asks to be a source like one that was away.
//   - All clerks submit what they hear of. A verdict is so ordered up to n times, and executed once.
//   - A node convicted of cheating or refusal stays out, also if it left before the proof came. One that was silent, or left, may ask to come back;
//     the petition names the present epoch, so that it cannot be used again.
//   - If ordering and announcing takes longer than Lead rounds, members that hear of the epoch too late
//     stand aside, are taken for dead, and come back by petition.
//   - A proof that exceeds the size of an operation (1 MiB) cannot be ordered. Only proofs that contain
//     a whole Serve can be so large.
//   - The simulator charges a replica for applying the bytes of a verdict, not for its signatures.
package roster
