// SPDX-License-Identifier: Apache-2.0

// Package followers tests relay nodes and leaf nodes as real processes, through the command line.
//
// With EDGEBFT_TEST_ALL=1 the tests run on small clusters. The flag -full runs one test at a time, with 12 relays and
// 200 leaves, and adds slower cases; it needs an otherwise idle machine. The flag -protocol replaces each test's
// protocol.
//
//	go test ./test/followers -v -timeout 30m -full
//	go test ./test/followers -run '^$' -bench 'Leaves|Memory'
//	go test ./test/followers -run '^$' -bench Lag -timeout 0 -duration 5m
package followers
