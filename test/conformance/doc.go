// SPDX-License-Identifier: Apache-2.0

// Package conformance holds what every registered protocol must pass before anybody
// believes it:
//
//   - scripts of faults and lies for all of them, judged by the simulator's observers
//     (TestProtocolsSurvive);
//   - one table of behaviours that runs on each host that a protocol declares, the simulator
//     and real sockets with TLS and disks, through one small harness and with the same judge:
//     crashes, cuts, pauses, lost disks, garbage, new lives of clients (TestBehaviours). Client
//     histories are checked by porcupine on both. Under the same harness a replica makes every
//     attack that there is (TestLiars);
//   - scripts that deliver one message at a time, in an order of their own, on both hosts, of
//     which the transcripts are equal (TestTranscripts).
//
// A protocol gets it all by its line in the catalog. What it does not have, it says there: its
// hosts, its fault model, its options.
//
//	go test ./test/conformance                  # all protocols; a sample for the baselines, quorum, chain and zlight
//	go test ./test/conformance -protocol pbft   # all of one
//
// It has no code of its own.
package conformance
