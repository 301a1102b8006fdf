// SPDX-License-Identifier: Apache-2.0

package kvstore

import (
	"github.com/edgebft/edgebft/internal/contract/device"
	"github.com/edgebft/edgebft/internal/contract/usage"
)

// keyOverheadBytes is what a key counts against the budget besides its own bytes and its value. It is the memory of the
// key's record header, Merkle nodes and share of a page, as BenchmarkMemory measures it. The value decides the results
// of operations, so it must never change.
const keyOverheadBytes = 200

// SetBudget limits the size of the state to the given number of bytes, or removes the limit if that number is 0. The
// budget is configuration, so Rollback and Restore do not change it.
func (a *application) SetBudget(bytes uint64) { a.budgetBytes = bytes }

// StateUsage implements usage.Reporter. The store never prunes, so it reports no history.
func (a *application) StateUsage() usage.Report {
	return usage.Report{Budget: a.budgetBytes, Used: a.usedBytes()}
}

// usedBytes returns the size that counts against the budget. It depends only on the contents of the state.
func (a *application) usedBytes() uint64 {
	keys := a.index.keyCount + a.deviceIndex.keyCount
	records := a.index.size + a.deviceIndex.size
	return uint64(records + keys*(keyOverheadBytes-recordHeaderSize) + a.reservedResultBytes)
}

// grewBeyondBudget reports whether the state exceeds the budget and is larger than the given earlier size. A state that
// is above a lowered budget may thus still change, as long as it does not grow.
func (a *application) grewBeyondBudget(usedBefore uint64) bool {
	used := a.usedBytes()
	return a.budgetBytes > 0 && used > a.budgetBytes && used > usedBefore
}

// reservedResultBytes returns the room that a cell of the device table reserves beyond its size. An active session
// reserves room for the largest stored result. Its requests therefore never grow the count, and a device can use a full
// store.
func reservedResultBytes(c cell) int64 {
	if len(c.key) != len(device.Key{}) {
		return 0
	}
	s, ok := device.DecodeSession(c.bytes())
	if !ok || s.Revoked {
		return 0
	}
	return int64(device.MaxStoredResult - len(s.Result))
}

// countReservedResultBytes returns the sum of reservedResultBytes over a device table.
func countReservedResultBytes(devices *index) (sum int64) {
	devices.ascend("", func(key, value string) bool {
		sum += reservedResultBytes(cell{key, value, true})
		return true
	})
	return sum
}
