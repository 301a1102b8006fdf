// SPDX-License-Identifier: Apache-2.0

package usage

import (
	"math"
	"time"

	"github.com/tidwall/btree"
)

// maxCandidates is the number of accounts among which Victim looks for the one with the most history. It bounds the
// search when all history of the largest accounts is too young to be pruned.
const maxCandidates = 8

// Index sums charges by account, and orders those that can be pruned. A call takes O(log n) per charge that it affects.
type Index struct {
	now            uint64
	total, history uint64
	accounts       map[uint64]*account

	queues   *btree.BTreeG[*Charge]  // history, by account and then oldest first
	heads    *btree.BTreeG[*Charge]  // the oldest charge of each account's queue, oldest first
	ranking  *btree.BTreeG[*account] // the accounts that have a queue, largest queue first
	leases   *btree.BTreeG[*Charge]  // earliest end first; the expired ones are also in queues
	retained *btree.BTreeG[*Charge]  // oldest first
}

type account struct {
	id, bytes  uint64
	queueBytes uint64
	head       *Charge
}

func hasLargerQueue(a, b *account) bool {
	return a.queueBytes > b.queueBytes || a.queueBytes == b.queueBytes && a.id < b.id
}

// NewIndex returns an empty index at time 0.
func NewIndex() *Index {
	options := btree.Options{NoLocks: true}
	return &Index{
		accounts: make(map[uint64]*account),
		queues:   btree.NewBTreeGOptions(isOlderWithinAccount, options),
		heads:    btree.NewBTreeGOptions(isOlder, options),
		ranking:  btree.NewBTreeGOptions(hasLargerQueue, options),
		leases:   btree.NewBTreeGOptions(isOlder, options),
		retained: btree.NewBTreeGOptions(isOlder, options),
	}
}

// SetTime sets the current time in ms, which decides which leases have expired. The time may move back in a rollback.
func (x *Index) SetTime(now uint64) {
	if now == x.now {
		return
	}
	from, to, move := x.now, now, x.enqueue
	if now < x.now {
		from, to, move = now, x.now, x.dequeue
	}
	x.now = now
	x.leases.Ascend(&Charge{Ended: from + 1}, func(c *Charge) bool {
		if c.Ended > to {
			return false
		}
		move(c)
		return true
	})
}

func (x *Index) isHistory(c *Charge) bool {
	return c.Class == History || c.Class == Lease && c.Ended <= x.now
}

// Add counts a charge, which must not change until it is removed.
func (x *Index) Add(c *Charge) {
	if x.accounts[c.Account] == nil {
		x.accounts[c.Account] = &account{id: c.Account}
	}
	x.accounts[c.Account].bytes += uint64(c.Bytes)
	x.total += uint64(c.Bytes)
	switch c.Class {
	case Retained:
		x.retained.Set(c)
	case Lease:
		x.leases.Set(c)
	}
	if x.isHistory(c) {
		x.enqueue(c)
	}
}

// Remove reverses Add, which must have been called with the same pointer.
func (x *Index) Remove(c *Charge) {
	x.accounts[c.Account].bytes -= uint64(c.Bytes)
	x.total -= uint64(c.Bytes)
	switch c.Class {
	case Retained:
		x.retained.Delete(c)
	case Lease:
		x.leases.Delete(c)
	}
	if x.isHistory(c) {
		x.dequeue(c)
	}
}

func (x *Index) enqueue(c *Charge) {
	x.history += uint64(c.Bytes)
	x.queues.Set(c)
	a := x.accounts[c.Account]
	head := a.head
	if head == nil || isOlder(c, head) {
		head = c
	}
	x.updateQueue(a, head, a.queueBytes+uint64(c.Bytes))
}

func (x *Index) dequeue(c *Charge) {
	x.history -= uint64(c.Bytes)
	x.queues.Delete(c)
	a := x.accounts[c.Account]
	head := a.head
	if head == c {
		head = x.nextInQueue(c)
	}
	x.updateQueue(a, head, a.queueBytes-uint64(c.Bytes))
}

func (x *Index) nextInQueue(removed *Charge) (next *Charge) {
	x.queues.Ascend(removed, func(c *Charge) bool {
		if c.Account == removed.Account {
			next = c
		}
		return false
	})
	return next
}

// updateQueue records the oldest charge and the size of an account's queue. head is nil if the queue is empty.
func (x *Index) updateQueue(a *account, head *Charge, bytes uint64) {
	if a.head != nil {
		x.ranking.Delete(a)
	}
	if a.head != nil && a.head != head {
		x.heads.Delete(a.head)
	}
	if head != nil && a.head != head {
		x.heads.Set(head)
	}
	a.head, a.queueBytes = head, bytes
	if head != nil {
		x.ranking.Set(a)
	}
}

// Total returns the sum of all charges.
func (x *Index) Total() uint64 { return x.total }

// TotalOf returns the sum of an account's charges.
func (x *Index) TotalOf(account uint64) uint64 {
	if a := x.accounts[account]; a != nil {
		return a.bytes
	}
	return 0
}

// ifAged returns c if it ended at least age ms ago, and otherwise nil.
func (x *Index) ifAged(c *Charge, age uint64) *Charge {
	if c == nil || c.Ended > x.now || x.now-c.Ended < age {
		return nil
	}
	return c
}

// Expired returns a charge that ended at least retention ms ago, or nil. It prefers the oldest history.
func (x *Index) Expired(retention uint64) *Charge {
	oldest, _ := x.heads.Min()
	if c := x.ifAged(oldest, retention); c != nil {
		return c
	}
	oldest, _ = x.retained.Min()
	return x.ifAged(oldest, retention)
}

// VictimOf returns an account's oldest history if that ended at least minRetention ms ago, and otherwise nil.
func (x *Index) VictimOf(account, minRetention uint64) *Charge {
	if a := x.accounts[account]; a != nil {
		return x.ifAged(a.head, minRetention)
	}
	return nil
}

// Victim returns the charge to prune when the state needs room: the oldest history of the account that has the most. If
// that ended less than minRetention ms ago, the next largest accounts follow, and finally the oldest history of any
// account. The result is nil only if no history is old enough.
func (x *Index) Victim(minRetention uint64) (victim *Charge) {
	candidates := 0
	x.ranking.Scan(func(a *account) bool {
		victim = x.ifAged(a.head, minRetention)
		candidates++
		return victim == nil && candidates < maxCandidates
	})
	if victim != nil {
		return victim
	}
	oldest, _ := x.heads.Min()
	return x.ifAged(oldest, minRetention)
}

// VictimAbove is like VictimOf, for the first account whose charges exceed a limit among those with the most history.
func (x *Index) VictimAbove(limit, minRetention uint64) (victim *Charge) {
	candidates := 0
	x.ranking.Scan(func(a *account) bool {
		if a.bytes > limit {
			victim = x.ifAged(a.head, minRetention)
		}
		candidates++
		return victim == nil && candidates < maxCandidates
	})
	return victim
}

// Report returns the index's sums, without a budget.
func (x *Index) Report() Report {
	const maxReachMS = math.MaxInt64 / uint64(time.Millisecond)
	r := Report{Used: x.total, History: x.history}
	if a, ok := x.ranking.Min(); ok {
		r.Reach = time.Duration(min(x.now-min(a.head.Ended, x.now), maxReachMS)) * time.Millisecond
	}
	return r
}
