// SPDX-License-Identifier: Apache-2.0

package clockview

import "sync/atomic" //lint:allow determinism only real hosts call Raise

// ScriptTimePath is where a scenario's portal accepts the script time. The number of milliseconds follows the path.
const ScriptTimePath = "/script-time/"

// ScriptTime is the virtual time of a workload with a steady start, in ms of ledger time. Only the process that
// generates the load runs the script. A portal's collector is in another process, and learns the time through Raise.
// ScriptTime is safe for concurrent use.
type ScriptTime struct {
	// Local returns the time of this process's copy of the script.
	Local func() uint64

	received atomic.Uint64
}

// Now returns the latest time that this process knows.
func (s *ScriptTime) Now() uint64 { return max(s.Local(), s.received.Load()) }

// Raise records a time that the load generator has reached. Calls may arrive out of order.
func (s *ScriptTime) Raise(ms uint64) {
	for {
		known := s.received.Load()
		if ms <= known || s.received.CompareAndSwap(known, ms) {
			return
		}
	}
}
