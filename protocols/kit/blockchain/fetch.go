// SPDX-License-Identifier: Apache-2.0

package blockchain

import (
	"encoding/binary"
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/kit"
)

const (
	// Limits of the answer to one FETCH-ANCESTORS. The first block is sent even if it exceeds the byte limit.
	maxFetchBlocks = 32
	maxFetchBytes  = 1 << 20
	// maxFetchDoublings bounds how often the delay between two fetch attempts is doubled.
	maxFetchDoublings = 3
)

// fetchItem identifies a missing block or certificate. The zero value means that nothing is missing.
type fetchItem struct {
	kind Kind
	ref  Ref
}

// fetcher requests one missing item at a time. It first waits, in case the item is still in transit. It then asks the
// replica that most likely has the item, and after that all replicas in turn.
type fetcher struct {
	replica    *kit.Replica
	timer      *kit.Timer
	isMissing  func(fetchItem) bool
	newRequest func(fetchItem) protocols.WireMessage

	wantedItem     fetchItem // the item that was missing in the last step
	timerItem      fetchItem // the item for which the timer runs
	attempts       int
	source         protocols.NodeID // the replica that probably has the item; an attacker can influence this guess
	lastPeerOffset protocols.NodeID // the last replica asked in round-robin order, as an offset from this replica's ID
}

func (f *fetcher) update(urgent bool) {
	if f.wantedItem == (fetchItem{}) || !f.isMissing(f.timerItem) {
		f.timer.Stop()
		f.timerItem, f.attempts = f.wantedItem, 0
	}
	switch {
	case f.wantedItem == fetchItem{}:
	case urgent && f.attempts == 0:
		f.send()
	case !f.timer.Running():
		f.timer.StartAdaptive(f.delay)
	}
}

func (f *fetcher) delay() time.Duration {
	resend, trip := f.replica.Options.Duration("resend"), f.replica.RoundTrip()
	if f.attempts == 0 {
		return max(resend/8, trip)
	}
	return max(resend/2, 2*trip) << min(f.attempts-1, maxFetchDoublings)
}

func (f *fetcher) send() {
	to, r := f.source, f.replica
	if f.attempts > 0 || to == r.Self {
		f.lastPeerOffset = f.lastPeerOffset%protocols.NodeID(max(r.N-1, 1)) + 1
		to, f.timerItem = (r.Self+f.lastPeerOffset)%protocols.NodeID(r.N), f.wantedItem
	}
	f.attempts++
	r.Env().Send(to, f.newRequest(f.timerItem))
	f.timer.Stop()
	f.timer.StartAdaptive(f.delay)
}

func (c *Chain) initFetchers() {
	c.blockFetcher = fetcher{
		replica: c.replica, timer: c.replica.NewTimer(c.blockFetcher.send),
		isMissing: func(w fetchItem) bool { return w.ref.View > c.root.View && c.blocks[w.ref] == nil },
		newRequest: func(w fetchItem) protocols.WireMessage {
			if at := c.firstIndexAbove(w.ref.View - 1); at > 0 {
				return &fetchAncestors{w.ref, c.nodes[at-1].View}
			}
			return &fetchAncestors{w.ref, c.root.View}
		},
	}
	c.certificateFetcher = fetcher{
		replica: c.replica, timer: c.replica.NewTimer(c.certificateFetcher.send),
		isMissing: func(w fetchItem) bool {
			return w.ref.View > c.committed.View && c.tally(w.kind, w.ref.View).certificateSize(w.ref.ID) == 0
		},
		newRequest: func(w fetchItem) protocols.WireMessage { return &fetchCertificates{w.ref.View, c.committed.View} },
	}
}

// updateFetchers requests missing certificates and blocks. A leader requests its parent block immediately, because all
// other replicas are waiting for its proposal.
func (c *Chain) updateFetchers() {
	c.certificateFetcher.update(false)
	block := c.missingBlock()
	// Prefer to fetch from a replica that voted early. That replica has the block, and unlike the proposer it has no
	// copies waiting in its send queue.
	for voter, ref := range c.Votes(0, block.View) {
		if ref == block && voter != c.replica.Self && voter != c.leader(block.View) {
			c.blockFetcher.source = voter
			break
		}
	}
	c.blockFetcher.wantedItem = fetchItem{ref: block}
	c.blockFetcher.update(c.isLeader() && !c.Voted(0, c.view) && block != c.expectedAncestor)
}

// missingBlock returns the block to fetch next, or the zero Ref. It considers only certified blocks and their
// ancestors.
func (c *Chain) missingBlock() Ref {
	if c.replica.NeedsState() {
		return Ref{}
	}
	if c.root.ref != c.committed {
		return c.highestMissingBlock(c.committed)
	}
	for ref := range c.Certificates(0) {
		if missing := c.highestMissingBlock(ref); missing != (Ref{}) {
			return missing
		}
	}
	return Ref{}
}

// highestMissingBlock returns the highest missing block between the given block and the last decided block, or the zero
// Ref.
func (c *Chain) highestMissingBlock(ref Ref) Ref {
	for ref.View > c.root.View {
		n := c.blocks[ref]
		if n == nil {
			return ref
		}
		if n.linked {
			break
		}
		ref = n.Parent
	}
	return Ref{}
}

func (c *Chain) onFetchAncestors(from protocols.NodeID, m *fetchAncestors) {
	if !c.replica.AllowQuery(from) {
		return
	}
	ref, slot, size := m.Ref, c.replica.Decided(), 0
	for range maxFetchBlocks {
		var b *Block
		if n := c.blocks[ref]; n != nil {
			b = n.Block
		} else {
			b, slot = c.findDecided(ref, slot)
		}
		if b == nil || !c.replica.Resend(from, b, ref.View, binary.BigEndian.Uint64(ref.ID[:])) {
			return
		}
		if ref, size = b.Parent, size+b.Msgsize(); ref.View <= m.Above || size >= maxFetchBytes {
			return
		}
	}
}

// findDecided searches the retained decisions for a block, from the given slot down to older slots.
func (c *Chain) findDecided(ref Ref, slot uint64) (*Block, uint64) {
	for ; ; slot-- {
		decision, id := c.replica.Decision(slot)
		b, ok := decision.(*Block)
		if !ok || b.View < ref.View {
			return nil, slot
		}
		if (Ref{b.View, id}) == ref {
			return b, slot
		}
	}
}

// onAncestor handles a fetched block. It accepts only the requested block or the parent of the last accepted block.
// Both are authentic, because a certificate covers their hashes, directly or through a descendant.
func (c *Chain) onAncestor(from protocols.NodeID, b *Block) {
	f := &c.blockFetcher
	for _, ref := range [...]Ref{f.timerItem.ref, f.wantedItem.ref, c.expectedAncestor} {
		if ref.View == b.View && f.isMissing(fetchItem{ref: ref}) && c.replica.WellFormed(b.Requests) &&
			b.Ref(c.auth()) == ref {
			c.addBlock(ref, b)
			c.expectedAncestor, f.source = b.Parent, from
			return
		}
	}
}

func (c *Chain) onFetchCertificates(from protocols.NodeID, m *fetchCertificates) {
	if c.replica.AllowQuery(from) {
		c.resendCommit(from, m.Above)
		c.resendCertificates(from, max(m.Above, c.committed.View)+1, m.View)
	}
}
