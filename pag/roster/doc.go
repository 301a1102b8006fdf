// SPDX-License-Identifier: Apache-2.0

// Package roster replicates the membership of PAG gossip on a committee. Callers wrap the replicas' application with
// [NewLedger] and run a [Clerk] for each replica, usually through [NewAgent].
//
//	Sender   Message      Receiver Content
//	monitor  VERDICT   -> Clerk    a proof about a member or a source
//	node     PETITION  -> Clerk    a request to join or leave
//	Clerk    [Minutes] -> ledger   verdicts and petitions in one operation, through a client of any protocol
//	ledger   [Decision] -> Clerk   the resulting epochs
//	Clerk    EPOCH     -> members  accepted once Faulty+1 clerks agree
//
// A [Ledger] wraps another application, so it runs under every protocol. Each replica verifies verdicts itself
// (pag.Prove), using only the public keys and the epochs, which are replicated state covered by the root. A verdict has
// no effect if it is invalid, a duplicate, or about unresponsiveness before the node rejoined. Reads of the inner
// application keep their proofs (ProvenQuery, Open).
//
// # When an epoch begins
//
// The ledger has no clock, so each clerk signs its current round. Once a membership change is pending and all but
// Faulty clerks have since reported a round, the next epoch is scheduled Config.Lead rounds after the median. The
// median is between the rounds of two correct clerks, so Byzantine clerks cannot move an epoch into the past or far
// future. An epoch removes all nodes convicted so far. No further epoch is scheduled until it has begun, so churn
// cannot speed up epoch changes.
//
// # Announcements
//
// 2*Faulty+1 clerks send each member an epoch once, as its difference from the previous epoch (EPOCH-CHANGE). Until the
// epoch begins, all clerks repeat only its number (LATEST-EPOCH), and a member that lacks the epoch requests it. The
// full member list (EPOCH) goes only to a member that also lacks the previous epoch.
//
// # Decisions
//
//   - After a reconfiguration, only the current replicas' clerks count ([Seat]). A new clerk asks to become a source in
//     the same way as a returning one.
//   - Every clerk submits each verdict and petition that it receives. A verdict is thus ordered up to n times and
//     executed once.
//   - A node convicted of cheating or refusal is banned, even if it left before the proof arrived. A node that was
//     unresponsive or left may ask to rejoin. Its petition names the current epoch, which prevents replay.
//   - If ordering and announcing an epoch takes more than Lead rounds, members that receive it late stop participating,
//     are evicted as unresponsive, and rejoin by petition.
//   - A proof that exceeds the size of an operation (1 MiB) cannot be ordered. Only proofs that contain
//     a whole Serve can be so large.
//   - The simulator charges a replica for applying the bytes of a verdict, not for its signatures.
//
// Deprecated: Only the simulator-only package blocks uses this roster. Deployed relays use signed rosters instead
// (docs/operations/followers.md). Select them in a scenario with gossip.roster: signed.
package roster
