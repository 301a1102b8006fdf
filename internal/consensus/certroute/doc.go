// SPDX-License-Identifier: Apache-2.0

// Package certroute holds the messages and the bookkeeping with which replicas certify a block in a linear number of
// messages. Package smr calls it from certificate_routing.go and confirm_forwarding.go.
//
// It changes only the routing of CERTIFY and CONFIRM. Every replica still verifies each signature and each MAC that it
// counts, so a faulty intermediary can only withhold or delay them. All replicas of an epoch use the same routing,
// because it depends on the cluster version and on the epoch's options. R is the retransmission interval, and M the
// stall timeout of smr.Speculation.
//
// # Votes
//
// These rules apply in clusters with block readers:
//
//  1. A replica that streams blocks to a reader broadcasts WANT-VOTES. That is a lease, which it renews while the
//     stream is open.
//  2. A replica sends CERTIFY only to the block's collectors: its [Distributor] and the lease holders.
//  3. The distributor sends the certificate to the replicas without a lease (CERTIFICATE).
//  4. A replica that lacks the certificate 4 R after its own vote asks all replicas for their votes (WANT-VOTES). A
//     replica that serves readers asks after R. It asks again whenever a reader requests that block, at most once per 4
//     R.
//  5. A replica cannot vote for a block that is not final. If it executed the block at least 4 R ago and has the
//     certificate, it answers WANT-VOTES with that certificate. A Byzantine witness could otherwise give some replicas
//     only finality and the others only certificates, so that no replica could serve the block.
//
// A faulty distributor thus delays its share of the certificates by at most 4.5 R and a round trip, and those blocks
// cost an all-to-all exchange. It keeps its turns, even if it has crashed. A lease holder collects the votes itself, so
// readers do not depend on the distributor. Voters lose the leases in a restart or a new epoch, which can delay a
// reader once, by 1.5 R and a round trip.
//
// A false lease adds n messages per block. A Byzantine reader can make all replicas take leases, and so restore the
// all-to-all exchange. Answers to WANT-VOTES are paid from the asking replica's budget (package budget).
//
// Votes go to all replicas at the end of an epoch, which may be closed before a WANT-VOTES is answered, and for the
// blocks that a replica replays from its log.
//
// Replicas in different views can choose different distributors. That costs the delay of a faulty distributor.
//
// # CONFIRM
//
// These rules apply in a term with at least [ForwarderOption] witnesses:
//
//  1. A witness sends one CONFIRM-VECTOR, with a MAC for each replica, to the term's last witness: the [Forwarder].
//  2. Once all witnesses have confirmed another block, the forwarder sends each replica its MACs (FORWARDED-CONFIRMS).
//  3. A replica asks all witnesses directly if its finality has not advanced for 4 R, or if a block has waited for M/4.
//     For the next 64 R, the witnesses send it their CONFIRMs directly as well.
//
// Witnesses keep sending to the forwarder meanwhile, so the replicas need not agree on the fallback. A silent forwarder
// delays a block by at most 4 R and a round trip. A forwarder that stays just within both waits is never replaced, and
// delays each block by at most the larger of M/4 and R, plus a round trip. That is less than the M for which any
// witness can withhold its own CONFIRM. Missing CONFIRMs count as congestion only after M/2. If R is at most M/4, as it
// is by default, the direct answers arrive earlier, so a forwarder cannot extend the stall timeout.
//
// The forwarder cannot check the other replicas' MACs, so any Byzantine witness can force the direct exchange too.
package certroute
