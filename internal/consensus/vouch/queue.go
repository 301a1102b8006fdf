// SPDX-License-Identifier: Apache-2.0

package vouch

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

const (
	// MinInterval is the shortest average time between two challenges of a reader that a replica answers.
	MinInterval = 200 * time.Millisecond
	// burst bounds the challenges of a reader that may arrive together, and those that may wait.
	burst = 16
)

// Forwarded is a challenge that the lane of the orderer posts to the lane of the executor.
type Forwarded struct {
	Reader protocols.NodeID
	Nonce  protocols.Digest
	// Slot must be executed before the answer.
	Slot uint64
}

// Tag implements protocols.Message.
func (*Forwarded) Tag() protocols.Tag { return 0 }

// Waiting is a local message that notifies an orderer of a challenge, so that it limits the wait for its open slots.
type Waiting struct{}

// Tag implements protocols.Message.
func (*Waiting) Tag() protocols.Tag { return 0 }

// NoteOverdue is the note of the protocols.EventSuspect that an orderer emits when that limit is exceeded.
const NoteOverdue = "a slot that a challenge waits for is overdue"

// Queue holds the challenges that a replica cannot answer yet. The zero value is empty.
type Queue struct {
	waiting []challenge
	// paidUntil advances by MinInterval for each admitted challenge of a reader.
	paidUntil map[protocols.NodeID]protocols.Time
}

type challenge struct {
	reader  protocols.NodeID
	nonce   protocols.Digest
	settled func() bool
}

// Admit reports whether a challenge is within its reader's rate limit, and if so charges it.
func (q *Queue) Admit(now protocols.Time, reader protocols.NodeID) bool {
	paid := max(q.paidUntil[reader], now)
	if paid.Sub(now) >= burst*MinInterval {
		return false
	}
	if q.paidUntil == nil {
		q.paidUntil = make(map[protocols.NodeID]protocols.Time)
	}
	q.paidUntil[reader] = paid.Add(MinInterval)
	return true
}

// Add holds a challenge until settled returns true. At the reader's limit it replaces the newest, so that a slow replica
// still answers the oldest.
func (q *Queue) Add(reader protocols.NodeID, nonce protocols.Digest, settled func() bool) {
	c, held := challenge{reader, nonce, settled}, 0
	for i := range q.waiting {
		if q.waiting[i].reader != reader {
			continue
		}
		if held++; held == burst {
			q.waiting[i] = c
			return
		}
	}
	q.waiting = append(q.waiting, c)
}

// Len returns the number of waiting challenges.
func (q *Queue) Len() int { return len(q.waiting) }

// Release removes the challenges that have settled, and calls answer for each.
func (q *Queue) Release(answer func(reader protocols.NodeID, nonce protocols.Digest)) {
	q.waiting = slices.DeleteFunc(q.waiting, func(c challenge) bool {
		settled := c.settled()
		if settled {
			answer(c.reader, c.nonce)
		}
		return settled
	})
}
