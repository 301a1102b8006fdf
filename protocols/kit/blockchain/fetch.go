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
	// maxFetchDoublings bounds the backoff between two requests.
	maxFetchDoublings = 3
)

// fetchItem identifies a missing block or certificate. The zero value means that nothing is missing.
type fetchItem struct {
	kind Kind
	ref  Ref
}

// fetcher requests one item at a time: first from a likely holder, after the item has had time to arrive by itself,
// and then from all replicas in turn.
type fetcher struct {
	replica *kit.Replica
	timer   *kit.Timer
	missing func(fetchItem) bool
	request func(fetchItem) protocols.WireMessage

	wanted   fetchItem // the item that was missing in the last step
	target   fetchItem // the item for which the timer runs
	attempts int
	source   protocols.NodeID // the likely holder, which a Byzantine replica can influence
	next     protocols.NodeID // the position in the rotation
}

func (f *fetcher) update(urgent bool) {
	if f.wanted == (fetchItem{}) || !f.missing(f.target) {
		f.timer.Stop()
		f.target, f.attempts = f.wanted, 0
	}
	switch {
	case f.wanted == fetchItem{}:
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
		f.next = f.next%protocols.NodeID(max(r.N-1, 1)) + 1
		to, f.target = (r.Self+f.next)%protocols.NodeID(r.N), f.wanted
	}
	f.attempts++
	r.Env().Send(to, f.request(f.target))
	f.timer.Stop()
	f.timer.StartAdaptive(f.delay)
}

func (c *Chain) initFetchers() {
	c.blockFetch = fetcher{
		replica: c.replica, timer: c.replica.NewTimer(c.blockFetch.send),
		missing: func(w fetchItem) bool { return w.ref.View > c.root.View && c.blocks[w.ref] == nil },
		request: func(w fetchItem) protocols.WireMessage {
			if at := c.above(w.ref.View - 1); at > 0 {
				return &fetchAncestors{w.ref, c.nodes[at-1].View}
			}
			return &fetchAncestors{w.ref, c.root.View}
		},
	}
	c.certificateFetch = fetcher{
		replica: c.replica, timer: c.replica.NewTimer(c.certificateFetch.send),
		missing: func(w fetchItem) bool {
			return w.ref.View > c.committed.View && c.tally(w.kind, w.ref.View).certified(w.ref.ID) == 0
		},
		request: func(w fetchItem) protocols.WireMessage { return &fetchCertificates{w.ref.View, c.committed.View} },
	}
}

// updateFetchers requests missing certificates and blocks. A leader requests its parent block immediately, because all
// other replicas are waiting for its proposal.
func (c *Chain) updateFetchers() {
	c.certificateFetch.update(false)
	block := c.missingBlock()
	// Prefer an early voter. It has the block, and unlike the proposer it has no copies waiting in its send queue.
	for voter, ref := range c.Votes(0, block.View) {
		if ref == block && voter != c.replica.Self && voter != c.leader(block.View) {
			c.blockFetch.source = voter
			break
		}
	}
	c.blockFetch.wanted = fetchItem{ref: block}
	c.blockFetch.update(c.leads() && !c.Voted(0, c.view) && block != c.expected)
}

// missingBlock returns the most urgent missing block that a certificate vouches for, or the zero Ref.
func (c *Chain) missingBlock() Ref {
	if c.replica.NeedsState() {
		return Ref{}
	}
	if c.root.ref != c.committed {
		return c.firstMissing(c.committed)
	}
	for ref := range c.Certificates(0) {
		if missing := c.firstMissing(ref); missing != (Ref{}) {
			return missing
		}
	}
	return Ref{}
}

// firstMissing returns the highest missing block between a block and the root, or the zero Ref.
func (c *Chain) firstMissing(ref Ref) Ref {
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

// findDecided searches the retained decisions for a block, from a slot downwards.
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

// onAncestor accepts the block that was requested, or the parent of the block that was accepted last. A certificate
// covers the hash of either, directly or through a descendant.
func (c *Chain) onAncestor(from protocols.NodeID, b *Block) {
	f := &c.blockFetch
	for _, ref := range [...]Ref{f.target.ref, f.wanted.ref, c.expected} {
		if ref.View == b.View && f.missing(fetchItem{ref: ref}) && c.replica.WellFormed(b.Requests) && b.Ref(c.auth()) == ref {
			c.addBlock(ref, b)
			c.expected, f.source = b.Parent, from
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
