// SPDX-License-Identifier: Apache-2.0

package store

import "time"

// LimitFile exists only in a cell that a sweep stopped at its limit of CPU time, and holds that limit. Such a cell is
// undecided and has no result.
const LimitFile = "cell_limit.txt"

// Stopped reports whether the run was stopped at its limit of CPU time. r may be nil.
func (r *Record) Stopped() bool { return r != nil && r.Has(LimitFile) }

// StoppedBelow reports whether the run was stopped at a CPU limit lower than limit. A limit of 0 means unlimited.
func (r *Record) StoppedBelow(limit time.Duration) bool {
	if !r.Stopped() {
		return false
	}
	text, _ := r.Read(LimitFile) // an unreadable limit counts as the lowest
	recorded, _ := time.ParseDuration(string(text))
	return limit == 0 || recorded < limit
}
