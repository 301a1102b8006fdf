// SPDX-License-Identifier: Apache-2.0

package auth

import "github.com/edgebft/edgebft/protocols"

// Charge is a callback that accounts for the CPU cost of one operation. The size is in bytes for hashing, for applying
// a request and for snapshots, and otherwise 0. A nil Charge is valid and counts nothing.
type Charge func(op protocols.Op, size int)

func (c Charge) charge(op protocols.Op, size int) {
	if c != nil {
		c(op, size)
	}
}
