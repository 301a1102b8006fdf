// SPDX-License-Identifier: Apache-2.0

package budget

import (
	"encoding/binary"
	"maps"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// A state transfer is split into chunks of StateChunk bytes. One answer carries up to StateChunks chunks.
const (
	StateChunk  = 64 << 10
	StateChunks = 16
)

// MaxStateBytes is the size of the largest snapshot that a replica, a follower or a backup client fetches.
const MaxStateBytes = 2 << 30

// NoteStateTooLarge is the note of an EventProtocol which reports that a peer offered a snapshot above MaxStateBytes.
// The event's Index is the approximate size in bytes. A Byzantine peer can claim any size.
const NoteStateTooLarge = "the offered state is too large"

// The limits, which the package comment explains.
const (
	initialCreditBytes    = 64 << 10
	maxCreditBytes        = 4 << 20
	topUpCreditBytes      = 16 << 10
	periodsPerTopUp       = 32
	smallMessageAllowance = 1 << 10
	maxQueuedBytes        = 256 << 10
	maxBurstCopies        = 3

	repairReserveBytes = 8 << 20
	maxRepairCopies    = 4
	periodsUntilIdle   = 3

	stateReserveFactor   = 16
	periodsPerFullRefill = 8192

	toleratedRefusalsPerPeriod = 2
	floodRefusalThreshold      = 16

	freeReaderCopies   = 8
	maxItemsPerReplica = 8192
	maxItemsPerClient  = 64
	maxAccounts        = 4096
)

// Item identifies the content of an answer. The caller must derive it from the answer, not from the request, so that a
// peer cannot get the same bytes under many identifiers.
type Item struct {
	Tag  protocols.Tag
	A, B uint64
}

// Of returns the Item for content that is identified by its digest.
func Of(tag protocols.Tag, d protocols.Digest) Item {
	return Item{tag, binary.BigEndian.Uint64(d[:]), binary.BigEndian.Uint64(d[8:])}
}

// Budget tracks how many bytes one lane (event loop) of a replica may still send to each peer in answer to that peer's
// requests.
type Budget struct {
	env               protocols.Env
	period            time.Duration
	creditDivisor     int64 // a peer replica's credit grows by orderedBytes/creditDivisor
	orderedBytes      int64
	idleAt            protocols.Time // time at which the replica becomes idle, unless it orders more requests
	largestStateBytes int64          // size of the largest state that a peer has requested
	accounts          map[protocols.NodeID]*account
}

type account struct {
	credit            int64
	stateReserveUsed  int64 // bytes drawn from the reserve for state transfers
	repairReserveUsed int64 // bytes drawn from the reserve for resending lost answers
	smallBytesSent    int   // bytes of small messages in this period
	refusalCount      int64
	sentItems         map[Item]copyCounts

	earnedCredit               int64 // Budget.orderedBytes/creditDivisor at the last refill
	periodStart, toppedUpAt    protocols.Time
	sentAt, refusedAt          protocols.Time
	queuedBytes                int  // bytes of the answers that may still be in the send queue
	hasBacklog, isBacklogKnown bool // whether the send queue held earlier answers at backlogCheckedAt
	backlogCheckedAt           protocols.Time
}

// copyCounts counts how often an item was sent, in total and recently.
type copyCounts struct {
	total, recent int32
	recentSince   protocols.Time
}

// New returns the budget for one lane of a replica, in a cluster of n replicas.
func New(env protocols.Env, n int, period time.Duration) *Budget {
	return &Budget{
		env: env, period: max(period, 1), creditDivisor: 4 * int64(n), accounts: make(map[protocols.NodeID]*account),
	}
}

// Ordered records newly ordered requests. The credit of every peer replica grows in proportion to the size of those
// requests.
func (b *Budget) Ordered(requests ...protocols.Request) {
	if len(requests) > 0 {
		b.idleAt = b.env.Now().Add(periodsUntilIdle * b.period)
	}
	for i := range requests {
		b.orderedBytes += int64(len(requests[i].Op) + len(requests[i].Auth))
	}
}

// Send sends m if the budget allows it, and reports whether it did. x and y distinguish m from other messages of the
// same type; they become the fields A and B of its Item.
func (b *Budget) Send(to protocols.NodeID, m protocols.WireMessage, x, y uint64) bool {
	ok := b.Allow(to, Item{m.Tag(), x, y}, m.Msgsize())
	if ok {
		b.env.Send(to, m)
	}
	return ok
}

// SendCharged is like [Budget.Send], but for a message that no Item identifies, such as a status report. Even the first
// copy of such a message is charged to the peer.
func (b *Budget) SendCharged(to protocols.NodeID, m protocols.WireMessage) {
	switch a, size := b.account(to), m.Msgsize(); {
	case size <= smallMessageAllowance && a.smallBytesSent < smallMessageAllowance:
		a.smallBytesSent += size
	case a.credit > 0:
		a.credit -= int64(size)
	default:
		return
	}
	b.env.Send(to, m)
}

// Allow reports whether an item of size bytes may be sent to a peer now. If so, it charges the item to the peer's
// account.
func (b *Budget) Allow(to protocols.NodeID, item Item, size int) bool {
	if to.IsReplica() {
		return b.allow(to, item, size, 1, maxItemsPerReplica)
	}
	return b.allow(to, item, size, 1, maxItemsPerClient)
}

// AllowReader is like [Budget.Allow], but for a node that is configured to read blocks. Such a reader keeps no log and
// fetches the same blocks again after a restart, so it gets eight free copies of each item.
func (b *Budget) AllowReader(to protocols.NodeID, item Item, size int) bool {
	return b.allow(to, item, size, freeReaderCopies, maxItemsPerReplica)
}

// AllowStream is like [Budget.AllowReader], but for a block that is pushed as part of a stream. The reader has not
// asked for the block, so a refusal does not count as flooding.
func (b *Budget) AllowStream(to protocols.NodeID, item Item, size int) bool {
	a := b.account(to)
	refusals := a.refusalCount
	ok := b.AllowReader(to, item, size)
	a.refusalCount = refusals
	return ok
}

// AllowReply reports whether a cached result may be sent to a client again. A small result is always allowed, because
// it costs about as much to send as the request that asks for it.
func (b *Budget) AllowReply(k protocols.RequestKey, result []byte) bool {
	return len(result) <= smallMessageAllowance ||
		b.Allow(k.Client, Item{Tag: protocols.TagReply, A: k.Timestamp}, len(result))
}

func (b *Budget) allow(to protocols.NodeID, item Item, size int, free int32, bound int) bool {
	a := b.account(to)
	c := b.copiesSent(a, item)
	switch {
	case c.recent >= maxBurstCopies:
		return b.refuse(a)
	case size <= smallMessageAllowance && a.smallBytesSent < smallMessageAllowance:
		a.smallBytesSent += size
		a.record(item, c, bound)
		return true
	case b.isCongested(to, a, c):
		return b.refuse(a)
	case c.total < free && a.refusalCount <= floodRefusalThreshold:
	case c.total == 0 && free == freeReaderCopies: // block readers poll without backoff, so never charge a first copy
	case a.credit > 0:
		a.credit -= int64(size)
	case c.total < maxRepairCopies && a.refusalCount <= floodRefusalThreshold && a.repairReserveUsed < repairReserveBytes &&
		b.env.Now() >= b.idleAt:
		a.repairReserveUsed += int64(size)
	default:
		return b.refuse(a)
	}
	a.sentAt, a.queuedBytes = b.env.Now(), a.queuedBytes+size
	a.record(item, c, bound)
	return true
}

// AllowState reports whether up to StateChunks chunks of the snapshot taken at a slot may be sent to a peer now. If so,
// it charges the chunks to the peer's account. The parameter first is the index of the first chunk, and size is the
// size of the whole state.
func (b *Budget) AllowState(to protocols.NodeID, slot uint64, first uint32, size int64) bool {
	b.largestStateBytes = max(b.largestStateBytes, size)
	a, item := b.account(to), Item{A: slot, B: uint64(first)}
	c, rest := b.copiesSent(a, item), size-int64(first)*StateChunk
	part, need := min(rest, StateChunks*StateChunk), rest
	if first == 0 {
		need = 2 * size // some chunks may be lost
	}
	switch {
	case rest <= 0 || c.recent >= maxBurstCopies || a.refusalCount > floodRefusalThreshold ||
		a.stateReserveUsed+need > b.stateReserveBytes():
		return b.refuse(a)
	case b.isCongested(to, a, c):
		return false
	}
	a.stateReserveUsed += part
	a.sentAt, a.queuedBytes = b.env.Now(), a.queuedBytes+int(part)
	a.record(item, c, maxItemsPerReplica)
	return true
}

// Refused records that the caller has refused a peer's request because of a limit outside the budget. The refusal
// counts towards flood detection.
func (b *Budget) Refused(peer protocols.NodeID) { b.refuse(b.account(peer)) }

// refuse counts one refusal per request, however many items the request asks for, and returns false.
func (b *Budget) refuse(a *account) bool {
	if now := b.env.Now(); a.refusalCount == 0 || a.refusedAt != now {
		a.refusalCount, a.refusedAt = min(a.refusalCount+1, 2*floodRefusalThreshold), now
	}
	return false
}

func (b *Budget) stateReserveBytes() int64 {
	return stateReserveFactor*b.largestStateBytes + initialCreditBytes
}

// isCongested reports whether an item must be withheld because earlier answers to the peer are still in the send queue.
// Items that are sent at the same instant belong to one answer, and do not block each other.
func (b *Budget) isCongested(to protocols.NodeID, a *account, c copyCounts) bool {
	if now := b.env.Now(); !a.isBacklogKnown || a.backlogCheckedAt != now {
		if a.queuedBytes > 0 && protocols.QueueDelay(b.env, to) < max(now.Sub(a.sentAt), 1) {
			a.queuedBytes = 0
		}
		a.backlogCheckedAt, a.isBacklogKnown, a.hasBacklog = now, true, a.queuedBytes > 0
	}
	return a.hasBacklog && (c.total > 0 || a.queuedBytes >= maxQueuedBytes)
}

// account returns a peer's account, after refilling its credit and reserves.
func (b *Budget) account(peer protocols.NodeID) *account {
	now, earned := b.env.Now(), b.orderedBytes/b.creditDivisor
	a := b.accounts[peer]
	if a == nil {
		if len(b.accounts) >= maxAccounts {
			maps.DeleteFunc(b.accounts, func(id protocols.NodeID, _ *account) bool { return !id.IsReplica() })
		}
		a = &account{credit: initialCreditBytes, sentItems: make(map[Item]copyCounts), periodStart: now, toppedUpAt: now}
		b.accounts[peer] = a
	}
	if peer.IsReplica() {
		gain := earned - a.earnedCredit
		a.credit, a.earnedCredit = min(a.credit+gain, maxCreditBytes), earned
		a.stateReserveUsed, a.repairReserveUsed = max(a.stateReserveUsed-gain, 0), max(a.repairReserveUsed-gain, 0)
	}
	if periods := int64(now.Sub(a.periodStart) / b.period); periods > 0 {
		a.periodStart, a.smallBytesSent = a.periodStart.Add(time.Duration(periods)*b.period), 0
		periods = min(periods, periodsPerFullRefill)
		a.refusalCount = max(a.refusalCount-periods*toleratedRefusalsPerPeriod, 0)
		a.repairReserveUsed = max(a.repairReserveUsed-periods*repairReserveBytes/periodsPerFullRefill, 0)
		a.stateReserveUsed = max(a.stateReserveUsed-periods*max(b.stateReserveBytes()/periodsPerFullRefill+1,
			smallMessageAllowance), 0)
	}
	if now.Sub(a.toppedUpAt) >= periodsPerTopUp*b.period {
		a.credit, a.toppedUpAt = max(a.credit, topUpCreditBytes), now
	}
	return a
}

func (b *Budget) copiesSent(a *account, item Item) copyCounts {
	c := a.sentItems[item]
	if now := b.env.Now(); c.total == 0 || now.Sub(c.recentSince) >= b.period/2 {
		c.recent, c.recentSince = 0, now
	}
	return c
}

func (a *account) record(item Item, c copyCounts, bound int) {
	if c.total == 0 && len(a.sentItems) >= bound {
		clear(a.sentItems)
	}
	a.sentItems[item] = copyCounts{total: min(c.total, freeReaderCopies) + 1, recent: c.recent + 1, recentSince: c.recentSince}
}
