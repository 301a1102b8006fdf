// SPDX-License-Identifier: Apache-2.0

package vouch

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

const (
	// MinInterval is the rate limit for challenges: on average, a replica answers at most one challenge per reader in
	// this interval.
	MinInterval = 200 * time.Millisecond
	// maxBurstChallenges is the burst size of a reader's rate limit. It is also the maximum number of queued challenges
	// per reader.
	maxBurstChallenges = 16
)

// Forwarded is a local message that passes a challenge from a replica's ordering event loop to its execution event
// loop.
type Forwarded struct {
	Reader protocols.NodeID
	Nonce  protocols.Digest
	// Slot is the log slot that the replica must execute before it answers the challenge.
	Slot uint64
}

// Tag implements protocols.Message.
func (*Forwarded) Tag() protocols.Tag { return 0 }

// Waiting is a local message that tells the ordering protocol that a challenge is waiting. The protocol then sets a
// time limit for deciding its open slots.
type Waiting struct{}

// Tag implements protocols.Message.
func (*Waiting) Tag() protocols.Tag { return 0 }

// NoteOverdue is the note of the protocols.EventSuspect that the ordering protocol emits if a challenge has waited too
// long for a slot.
const NoteOverdue = "a slot that a challenge waits for is overdue"

// Queue holds the challenges that a replica cannot answer yet. The zero value is empty.
type Queue struct {
	waiting []challenge
	// rateLimitTimes implements each reader's rate limit. Every admitted challenge advances the reader's time by
	// MinInterval, and a reader whose time is too far in the future is refused.
	rateLimitTimes map[protocols.NodeID]protocols.Time
}

type challenge struct {
	reader    protocols.NodeID
	nonce     protocols.Digest
	canAnswer func() bool
}

// Admit reports whether a challenge is within its reader's rate limit. If so, it counts the challenge against that
// limit.
func (q *Queue) Admit(now protocols.Time, reader protocols.NodeID) bool {
	paid := max(q.rateLimitTimes[reader], now)
	if paid.Sub(now) >= maxBurstChallenges*MinInterval {
		return false
	}
	if q.rateLimitTimes == nil {
		q.rateLimitTimes = make(map[protocols.NodeID]protocols.Time)
	}
	q.rateLimitTimes[reader] = paid.Add(MinInterval)
	return true
}

// Add queues a challenge until the given callback returns true, which means that the challenge can be answered. If the
// reader already has maxBurstChallenges challenges queued, the new challenge replaces the newest of them, so that a
// slow replica still answers the oldest challenges.
func (q *Queue) Add(reader protocols.NodeID, nonce protocols.Digest, settled func() bool) {
	c, held := challenge{reader, nonce, settled}, 0
	for i := range q.waiting {
		if q.waiting[i].reader != reader {
			continue
		}
		held++
		if held == maxBurstChallenges {
			q.waiting[i] = c
			return
		}
	}
	q.waiting = append(q.waiting, c)
}

// Len returns the number of waiting challenges.
func (q *Queue) Len() int { return len(q.waiting) }

// Release removes the challenges that can now be answered, and passes each of them to the given callback.
func (q *Queue) Release(answer func(reader protocols.NodeID, nonce protocols.Digest)) {
	q.waiting = slices.DeleteFunc(q.waiting, func(c challenge) bool {
		settled := c.canAnswer()
		if settled {
			answer(c.reader, c.nonce)
		}
		return settled
	})
}
