// SPDX-License-Identifier: Apache-2.0

package usage

import (
	"bytes"
	"cmp"
)

// Class says when an object may be pruned.
type Class uint8

// Classes of objects.
const (
	// Current objects are never pruned.
	Current Class = iota
	// History is pruned after its retention, or earlier if the state needs the room.
	History
	// A Lease is current until its end, which is set in advance, and history afterwards.
	Lease
	// Retained objects are pruned after their retention, and never earlier.
	Retained
)

// Charge is the size of one object, and the account that is responsible for it.
type Charge struct {
	Account uint64
	// Ended is the time in ms at which the object's retention begins.
	Ended uint64
	// Number, ID and Kind identify the object to the application. They must be unique, unless the class is Current.
	Number uint64
	ID     [16]byte
	Bytes  uint32
	Kind   uint8
	Class  Class
}

// isOlder orders charges by their end. The other fields only break ties.
func isOlder(a, b *Charge) bool {
	if a.Ended != b.Ended {
		return a.Ended < b.Ended
	}
	return cmp.Or(
		cmp.Compare(a.Account, b.Account), cmp.Compare(a.Number, b.Number),
		cmp.Compare(a.Kind, b.Kind), bytes.Compare(a.ID[:], b.ID[:]),
	) < 0
}

func isOlderWithinAccount(a, b *Charge) bool {
	if a.Account != b.Account {
		return a.Account < b.Account
	}
	return isOlder(a, b)
}
