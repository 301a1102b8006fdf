// SPDX-License-Identifier: Apache-2.0

// Package conformance holds the tests that every registered protocol must pass:
//
//   - scripted faults and attacks, checked by the simulator's observers (TestProtocolsSurvive);
//   - one table of behaviours: crashes, partitions, pauses, lost disks, garbage and client restarts (TestBehaviours).
//     The table runs on each host that a protocol declares, with the same harness and checker. The two hosts are the
//     simulator, and real sockets with TLS and disks. On both, porcupine checks that client histories are linearizable.
//     Under the same harness a replica runs every registered attack (TestByzantineReplica);
//   - scripts that deliver one message at a time, in a scripted order, on both hosts; the two transcripts must be equal
//     (TestTranscripts).
//
// Adding a protocol to the catalog enables all these tests. The hosts, fault model and options in the protocol's
// registry entry determine which tests apply.
//
//	go test ./test/conformance                  # all protocols; a sample for the baselines, quorum, chain and zlight
//	go test ./test/conformance -protocol pbft   # all of one
//
// The package contains only tests.
package conformance
