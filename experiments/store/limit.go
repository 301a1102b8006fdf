// SPDX-License-Identifier: Apache-2.0

package store

import "time"

// LimitFile is the name of a file that exists only in a cell whose run was stopped at the CPU time limit. The file
// holds that limit. Such a cell is undecided and has no result.
const LimitFile = "cell_limit.txt"

// Stopped reports whether the run was stopped at its limit of CPU time. r may be nil.
func (r *Record) Stopped() bool { return r != nil && r.Has(LimitFile) }

// StoppedBelow reports whether the run was stopped at a CPU limit lower than limit. A limit of 0 means unlimited.
func (r *Record) StoppedBelow(limit time.Duration) bool {
	if !r.Stopped() {
		return false
	}
	text, _ := r.Read(LimitFile) // an unreadable limit counts as lower than any other
	recorded, _ := time.ParseDuration(string(text))
	return limit == 0 || recorded < limit
}
