// SPDX-License-Identifier: Apache-2.0

package budget

import (
	"encoding/binary"
	"maps"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// StateChunk is the size of a chunk of a state, and StateChunks the number of chunks in one answer.
const (
	StateChunk  = 64 << 10
	StateChunks = 16
)

// MaxStateBytes is the size of the largest snapshot that a replica, a follower or a backup client fetches.
const MaxStateBytes = 2 << 30

// NoteStateTooLarge is the note of an EventProtocol: Peer offered a snapshot of about Index bytes, which exceeds
// MaxStateBytes. A Byzantine peer can claim any size.
const NoteStateTooLarge = "the offered state is too large"

// The limits, which the package comment explains.
const (
	initialCredit = 64 << 10
	maxCredit     = 4 << 20
	reliefCredit  = 16 << 10
	reliefPeriods = 32
	smallBytes    = 1 << 10
	maxQueued     = 256 << 10
	burstCopies   = 3

	repairBytes  = 8 << 20
	repairCopies = 4
	idlePeriods  = 3

	reserveStates  = 16
	reservePeriods = 8192

	refusalsPerPeriod = 2
	floodRefusals     = 16

	readerCopies   = 8
	maxItems       = 8192
	maxClientItems = 64
	maxAccounts    = 4096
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

// Budget holds the accounts of the peers of one lane.
type Budget struct {
	env      protocols.Env
	period   time.Duration
	divisor  int64 // each replica earns the ordered bytes divided by this number
	ordered  int64
	idleAt   protocols.Time // time at which the replica becomes idle, unless it orders more requests
	maxState int64          // the largest state that was requested
	accounts map[protocols.NodeID]*account
}

type account struct {
	credit   int64
	drawn    int64 // bytes drawn from the reserve for state transfers
	repaired int64 // bytes drawn from the reserve for repairs
	small    int   // bytes of small messages in this period
	refusals int64
	items    map[Item]copies

	earned              int64 // Budget.ordered/divisor at the last refill
	periodAt, reliefAt  protocols.Time
	sentAt, refusedAt   protocols.Time
	queued              int  // bytes of answers sent since the send queue last held no answer
	backlog, backlogSet bool // whether earlier answers were queued at checkedAt
	checkedAt           protocols.Time
}

// copies counts how often an item was sent, in total and recently.
type copies struct {
	total, recent int32
	since         protocols.Time
}

// New returns the budget for one lane of a replica, in a cluster of n replicas.
func New(env protocols.Env, n int, period time.Duration) *Budget {
	return &Budget{env: env, period: max(period, 1), divisor: 4 * int64(n), accounts: make(map[protocols.NodeID]*account)}
}

// Ordered credits all replicas for requests that were ordered.
func (b *Budget) Ordered(requests ...protocols.Request) {
	if len(requests) > 0 {
		b.idleAt = b.env.Now().Add(idlePeriods * b.period)
	}
	for i := range requests {
		b.ordered += int64(len(requests[i].Op) + len(requests[i].Auth))
	}
}

// Send sends m if the budget allows it, and reports whether it did. x and y identify m among the messages of its type.
func (b *Budget) Send(to protocols.NodeID, m protocols.WireMessage, x, y uint64) bool {
	ok := b.Allow(to, Item{m.Tag(), x, y}, m.Msgsize())
	if ok {
		b.env.Send(to, m)
	}
	return ok
}

// SendCharged is Send for a message without an identity, such as a status report. It is never free.
func (b *Budget) SendCharged(to protocols.NodeID, m protocols.WireMessage) {
	switch a, size := b.account(to), m.Msgsize(); {
	case size <= smallBytes && a.small < smallBytes:
		a.small += size
	case a.credit > 0:
		a.credit -= int64(size)
	default:
		return
	}
	b.env.Send(to, m)
}

// Allow reports whether an item of size bytes may be sent to a peer now, and if so charges it.
func (b *Budget) Allow(to protocols.NodeID, item Item, size int) bool {
	if to.IsReplica() {
		return b.allow(to, item, size, 1, maxItems)
	}
	return b.allow(to, item, size, 1, maxClientItems)
}

// AllowReader is Allow for a configured reader of blocks. It keeps no log, and reads the same blocks again after a
// restart, so eight copies are free.
func (b *Budget) AllowReader(to protocols.NodeID, item Item, size int) bool {
	return b.allow(to, item, size, readerCopies, maxItems)
}

// AllowStream is AllowReader for a block that continues a stream. The reader has not asked for it, so a refusal does
// not count as flooding.
func (b *Budget) AllowStream(to protocols.NodeID, item Item, size int) bool {
	a := b.account(to)
	refusals := a.refusals
	ok := b.AllowReader(to, item, size)
	a.refusals = refusals
	return ok
}

// AllowReply reports whether a cached result may be sent to a client again. A small result costs about as much as the
// request for it, and is always sent.
func (b *Budget) AllowReply(k protocols.RequestKey, result []byte) bool {
	return len(result) <= smallBytes || b.Allow(k.Client, Item{Tag: protocols.TagReply, A: k.Timestamp}, len(result))
}

func (b *Budget) allow(to protocols.NodeID, item Item, size int, free int32, bound int) bool {
	a := b.account(to)
	c := b.copies(a, item)
	switch {
	case c.recent >= burstCopies:
		return b.refuse(a)
	case size <= smallBytes && a.small < smallBytes:
		a.small += size
		a.record(item, c, bound)
		return true
	case b.congested(to, a, c):
		return b.refuse(a)
	case c.total < free && a.refusals <= floodRefusals:
	case c.total == 0 && free == readerCopies: // a reader polls while it waits, so its refusals would never decay
	case a.credit > 0:
		a.credit -= int64(size)
	case c.total < repairCopies && a.refusals <= floodRefusals && a.repaired < repairBytes && b.env.Now() >= b.idleAt:
		a.repaired += int64(size)
	default:
		return b.refuse(a)
	}
	a.sentAt, a.queued = b.env.Now(), a.queued+size
	a.record(item, c, bound)
	return true
}

// AllowState reports whether up to StateChunks chunks of a slot's state, starting at chunk first, may be sent to a peer
// now. If so, it charges them. size is the size of the whole state.
func (b *Budget) AllowState(to protocols.NodeID, slot uint64, first uint32, size int64) bool {
	b.maxState = max(b.maxState, size)
	a, item := b.account(to), Item{A: slot, B: uint64(first)}
	c, rest := b.copies(a, item), size-int64(first)*StateChunk
	part, need := min(rest, StateChunks*StateChunk), rest
	if first == 0 {
		need = 2 * size // some chunks may be lost
	}
	switch {
	case rest <= 0 || c.recent >= burstCopies || a.refusals > floodRefusals || a.drawn+need > b.reserve():
		return b.refuse(a)
	case b.congested(to, a, c):
		return false
	}
	a.drawn += part
	a.sentAt, a.queued = b.env.Now(), a.queued+int(part)
	a.record(item, c, maxItems)
	return true
}

// Refused counts a request that the caller has refused because of its own limit.
func (b *Budget) Refused(peer protocols.NodeID) { b.refuse(b.account(peer)) }

// refuse counts one refusal per request, however many items the request asks for, and returns false.
func (b *Budget) refuse(a *account) bool {
	if now := b.env.Now(); a.refusals == 0 || a.refusedAt != now {
		a.refusals, a.refusedAt = min(a.refusals+1, 2*floodRefusals), now
	}
	return false
}

func (b *Budget) reserve() int64 { return reserveStates*b.maxState + initialCredit }

// congested reports whether earlier answers to a peer must leave the host before this item is sent. The parts of one
// answer do not wait for each other.
func (b *Budget) congested(to protocols.NodeID, a *account, c copies) bool {
	if now := b.env.Now(); !a.backlogSet || a.checkedAt != now {
		if a.queued > 0 && protocols.QueueDelay(b.env, to) < max(now.Sub(a.sentAt), 1) {
			a.queued = 0
		}
		a.checkedAt, a.backlogSet, a.backlog = now, true, a.queued > 0
	}
	return a.backlog && (c.total > 0 || a.queued >= maxQueued)
}

// account returns a peer's account, after refilling its credit and reserves.
func (b *Budget) account(peer protocols.NodeID) *account {
	now, earned := b.env.Now(), b.ordered/b.divisor
	a := b.accounts[peer]
	if a == nil {
		if len(b.accounts) >= maxAccounts {
			maps.DeleteFunc(b.accounts, func(id protocols.NodeID, _ *account) bool { return !id.IsReplica() })
		}
		a = &account{credit: initialCredit, items: make(map[Item]copies), periodAt: now, reliefAt: now}
		b.accounts[peer] = a
	}
	if peer.IsReplica() {
		gain := earned - a.earned
		a.credit, a.earned = min(a.credit+gain, maxCredit), earned
		a.drawn, a.repaired = max(a.drawn-gain, 0), max(a.repaired-gain, 0)
	}
	if periods := int64(now.Sub(a.periodAt) / b.period); periods > 0 {
		a.periodAt, a.small = a.periodAt.Add(time.Duration(periods)*b.period), 0
		periods = min(periods, reservePeriods)
		a.refusals = max(a.refusals-periods*refusalsPerPeriod, 0)
		a.repaired = max(a.repaired-periods*repairBytes/reservePeriods, 0)
		a.drawn = max(a.drawn-periods*max(b.reserve()/reservePeriods+1, smallBytes), 0)
	}
	if now.Sub(a.reliefAt) >= reliefPeriods*b.period {
		a.credit, a.reliefAt = max(a.credit, reliefCredit), now
	}
	return a
}

func (b *Budget) copies(a *account, item Item) copies {
	c := a.items[item]
	if now := b.env.Now(); c.total == 0 || now.Sub(c.since) >= b.period/2 {
		c.recent, c.since = 0, now
	}
	return c
}

func (a *account) record(item Item, c copies, bound int) {
	if c.total == 0 && len(a.items) >= bound {
		clear(a.items)
	}
	a.items[item] = copies{total: min(c.total, readerCopies) + 1, recent: c.recent + 1, since: c.since}
}
