// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

const (
	// blocksPushedPerFetch is the initial window of a stream, in multiples of the block size. A reader renews its
	// subscription after every blocksPerRenewal of them.
	blocksPushedPerFetch = 256
	blocksPerRenewal     = blocksPushedPerFetch / 2
	// maxGrownWindow is the number of requests up to which renewals widen a window. A stream carries at most one window
	// per round trip.
	maxGrownWindow = 4096
	// voteTimeout is how long a block without a certificate holds back later blocks, unless
	// notary.awaitsAnswers requires more. The certificate may never form.
	voteTimeout = 4 * time.Second
)

// blockStream is a reader's subscription to certified blocks. The zero value is a closed stream.
type blockStream struct {
	// acknowledged is the position in the reader's last FETCH-BLOCK. Blocks are sent up to window requests beyond it.
	acknowledged, window uint64
	sentUpTo             uint64
	// gapReported is set once a later block has been sent in place of the one after acknowledged. If the reader asks
	// again, the stream continues beyond the gap: after another round trip, the following block might be pruned too.
	gapReported bool
}

func (s blockStream) isOpen() bool { return s.sentUpTo-s.acknowledged < s.window }

// subscribe streams the blocks after a position to reader i.
//
// A reader that is receiving the stream sends FETCH-BLOCK after one block or after blocksPerRenewal. The blocks in
// flight are then not sent again. Any other position, including a repeated one, restarts the stream there.
func (x *notary) subscribe(i int, after uint64) {
	s := &x.blockStreams[i]
	blockStart := after - uint64(len(x.blocks.requestsEndingAt(after)))
	step, advanced := blocksPerRenewal*x.opt.Block, s.window > 0 && after > s.acknowledged
	switch {
	case advanced && blockStart == s.acknowledged:
	case advanced && blockStart < s.acknowledged+step && after >= s.acknowledged+step:
		s.window = max(s.window, min(s.window+step, maxGrownWindow))
	default:
		*s = blockStream{
			acknowledged: after, window: blocksPushedPerFetch * x.opt.Block, sentUpTo: after,
			gapReported: s.gapReported && after == s.acknowledged,
		}
		x.pushBlocks(i, x.budget.AllowReader)
		return
	}
	s.acknowledged, s.sentUpTo = after, max(s.sentUpTo, after)
	x.pushBlocks(i, x.budget.AllowStream)
}

// pushBlocks sends newly certified blocks to reader i. The stream closes at a new gap and at a block of several pieces,
// because the reader has to choose what to fetch next.
func (x *notary) pushBlocks(i int, allow rateLimit) {
	for s := &x.blockStreams[i]; s.isOpen(); {
		b := x.blockAfter(s.sentUpTo, 0)
		at := b.Certificate.Applied
		if at == 0 || len(b.Requests) == 0 && at > x.finalizedRequestCount() || x.awaitsVotes(s.sentUpTo, at) {
			return // the next block is not available yet
		}
		if !x.sendBlock(x.cfg.Readers[i], &b, allow) {
			return // the next vote or FETCH-BLOCK resumes the stream
		}
		switch size := uint64(len(b.Requests)); {
		case at <= s.sentUpTo+size:
			s.gapReported = false
		case s.gapReported && size >= x.opt.Block:
			s.acknowledged, s.gapReported = at-size, false
		default:
			s.acknowledged, s.window, s.gapReported = s.sentUpTo, 0, true
		}
		s.sentUpTo = at
	}
}

// pushBlocksToAll sends newly certified blocks to all subscribed readers.
func (x *notary) pushBlocksToAll() {
	for i := range x.blockStreams {
		x.pushBlocks(i, x.budget.AllowStream)
	}
}

// awaitsVotes reports whether the block after a position may still get a certificate, although a later block, which
// ends at certified, already has one. Sending the later block would make the reader skip this one.
func (x *notary) awaitsVotes(after, certified uint64) bool {
	k := x.blocks.firstEndingFrom(after + 1)
	return k != nil && k.endPosition < certified && k.endPosition-uint64(len(k.requests)) <= after &&
		x.certs.lacks(k.endPosition) && (x.env.Now() < k.voteDeadline || x.awaitsAnswers(k))
}

// expectVotes records when this replica signed the block that ends at a position.
func (b *blockLog) expectVotes(end uint64, now protocols.Time) {
	if k := b.firstEndingFrom(end); k != nil && k.endPosition == end {
		k.voteDeadline = now.Add(voteTimeout)
	}
}
