// SPDX-License-Identifier: Apache-2.0

// Package lifetime extrapolates a short run to the years for which a site operates: how many bytes a replica writes to
// its card, and how much of the marketplace's history fits into a board's memory.
package lifetime

import "time"

// The sizes that a real replica adds to the bodies of its log records, in bytes.
const (
	// pageBytes is the unit in which Linux writes a file. A sync rewrites the page that the previous sync left partly
	// filled, so it costs one page more than its data on average.
	pageBytes = 4096
	// groupHeaderBytes and recordHeaderBytes follow the format of package wal, without the paths of records.
	groupHeaderBytes, recordHeaderBytes = 40, 9
)

// LogBytes returns the bytes that a real replica writes for the given records and syncs of a simulated replica.
func LogBytes(bodyBytes, records, syncs uint64) uint64 {
	return bodyBytes + records*recordHeaderBytes + syncs*(pageBytes+groupHeaderBytes)
}

// The rule by which replicas take snapshots; see package smr.
const (
	// A state of this size is written once per snapshot_every requests, and a larger state proportionally less often.
	bytesPerSnapshotInterval = 16 << 20
	// A bundle counts as one request per bytesPerBundledRequest, rounded up.
	bytesPerBundledRequest = 128
)

// Load counts the work that a cluster has ordered.
type Load struct {
	Requests, RequestBytes uint64
	// Transactions and TransactionBytes describe the contents of the requests. They are 0 unless a request may be a
	// bundle.
	Transactions, TransactionBytes uint64
}

// SnapshotBytes returns the bytes of snapshots that the load causes once the state has 16 MiB. They do not depend on
// the size of such a state. A short run cannot measure them, because its state is small and it takes few snapshots.
func (l Load) SnapshotBytes(snapshotEvery uint64) uint64 {
	weight := l.Requests
	if l.Transactions > l.Requests {
		// Assume as few requests with a single transaction as the counts allow.
		bundles := min(l.Transactions-l.Requests, l.Requests)
		singles := l.Requests - bundles
		bundledBytes := l.TransactionBytes - singles*(l.TransactionBytes/l.Transactions)
		weight = singles + bundledBytes/bytesPerBundledRequest + bundles/2
	}
	// A replica also takes a snapshot when its log is as large as the state.
	return max(weight*bytesPerSnapshotInterval/snapshotEvery, l.RequestBytes)
}

// PerDay extrapolates the bytes of a window to a day.
func PerDay(bytes uint64, window time.Duration) int64 {
	return int64(bytes) * (24 * time.Hour).Milliseconds() / max(window.Milliseconds(), 1)
}
