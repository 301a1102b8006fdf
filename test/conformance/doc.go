// SPDX-License-Identifier: Apache-2.0

// Package conformance holds the tests that every registered protocol must pass:
//
//   - scripted faults and attacks, checked by the simulator's observers (TestProtocolsSurvive);
//   - one table of behaviours that runs on each host that a protocol declares, the simulator and real sockets with TLS
//     and disks, through one small harness and with the same checker: crashes, partitions, pauses, lost disks, garbage,
//     client restarts (TestBehaviours). Client histories are checked by porcupine on both. Under the same harness a
//     replica runs every registered attack (TestByzantineReplica);
//   - scripts that deliver one message at a time, in a scripted order, on both hosts, whose transcripts must be equal
//     (TestTranscripts).
//
// Adding a protocol to the catalog enables all these tests. The hosts, fault model and options of its entry determine
// which apply.
//
//	go test ./test/conformance                  # all protocols; a sample for the baselines, quorum, chain and zlight
//	go test ./test/conformance -protocol pbft   # all of one
//
// The package contains only tests.
package conformance
