// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"bytes"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

const (
	// Thresholds for the size of the backlog. At backlogBytesToStopPulling, the follower stops pulling. At
	// backlogBytesToDropOffers, it also drops the pieces that gossip delivers through Offer. Above maxBacklogBytes, it
	// executes blocks without waiting for their background signature checks.
	backlogBytesToStopPulling = 512 << 10
	backlogBytesToDropOffers  = 4 << 20
	maxBacklogBytes           = 16 << 20
	// maxPendingSignatures is the maximum number of signatures being verified at a time. Once it is reached, later blocks
	// wait. The limit is needed because incoming messages are verified on the same cores.
	maxPendingSignatures = 512
	// requestsPerCheck is the number of requests in a full batch. Short blocks are combined into such batches, each of
	// which is verified by one call of Env.Check.
	requestsPerCheck = 32
)

// backlog holds the certified blocks whose application signatures are being verified.
type backlog struct {
	blocks            []*queuedBlock // ascending
	bytes             int
	startedBlockCount int // number of leading blocks whose checks have started
	signatureCount    int // number of signatures in the blocks whose checks have started
}

type queuedBlock struct {
	certificate   *smr.Certificate
	requests      []protocols.Request
	pieces        []storedPiece
	statusCounter *uint64
	size          int

	checks         []protocols.SigCheck
	checkID        uint64 // id of the pending Env.Check, or 0
	invalidIndexes []int  // invalid signatures of the whole batch; this block's indexes start at checkOffset
	checkOffset    int
}

// assembledPosition returns the position at which the last complete block ends.
func (f *Follower) assembledPosition() uint64 {
	if n := len(f.backlog.blocks); n > 0 {
		return f.backlog.blocks[n-1].certificate.Applied
	}
	return f.stateCert.Applied
}

func (f *Follower) enqueueBlock(b *queuedBlock) {
	if f.cfg.Checks == nil {
		f.apply(b)
		return
	}
	b.size = b.certificate.Msgsize()
	for i := range b.requests {
		b.size += b.requests[i].Msgsize()
	}
	f.backlog.blocks, f.backlog.bytes = append(f.backlog.blocks, b), f.backlog.bytes+b.size
	f.executeBacklog()
}

func (f *Follower) onChecked(m *protocols.Checked) {
	for _, b := range f.backlog.blocks[:f.backlog.startedBlockCount] {
		if b.checkID == m.ID {
			b.checkID, b.invalidIndexes = 0, m.Bad
		}
	}
	f.executeBacklog()
}

// executeBacklog applies, in order, the blocks whose signatures have been checked, and starts the checks of further
// blocks.
func (f *Follower) executeBacklog() {
	for q := &f.backlog; len(q.blocks) > 0; {
		for batch := q.nextBatch(); len(batch) > 0; batch = q.nextBatch() {
			f.startChecks(batch)
		}
		b := q.blocks[0]
		if b.checkID != 0 && q.bytes <= maxBacklogBytes {
			return
		}
		q.blocks[0] = nil
		*q = backlog{q.blocks[1:], q.bytes - b.size, q.startedBlockCount - 1, q.signatureCount - len(b.checks)}
		f.apply(b)
	}
}

// nextBatch returns the blocks whose signatures are checked next, or nil. It returns a partial batch only once the
// previous check has finished.
func (q *backlog) nextBatch() []*queuedBlock {
	if q.signatureCount >= maxPendingSignatures {
		return nil
	}
	waiting, requests := q.blocks[q.startedBlockCount:], 0
	for i, b := range waiting {
		if requests += len(b.requests); requests >= requestsPerCheck {
			return waiting[:i+1]
		}
	}
	if q.startedBlockCount > 0 && q.blocks[q.startedBlockCount-1].checkID != 0 {
		return nil
	}
	return waiting
}

func (f *Follower) startChecks(batch []*queuedBlock) {
	checks := make([]protocols.SigCheck, 0, len(batch))
	f.lastID++
	for _, b := range batch {
		b.checkOffset = len(checks)
		for i := range b.requests {
			checks = f.cfg.Checks(checks, b.certificate.Applied-uint64(len(b.requests)-1-i), b.requests[i].Op)
		}
		if b.checks = checks[b.checkOffset:]; len(checks) > 0 {
			b.checkID = f.lastID
		}
	}
	f.backlog.startedBlockCount += len(batch)
	f.backlog.signatureCount += len(checks)
	if len(checks) > 0 {
		f.env.Check(f.lastID, checks)
	}
}

// auth returns an Auth that reuses the results of the block's background signature checks, if they are available.
func (b *queuedBlock) auth(a protocols.Auth) protocols.Auth {
	if b.checkID != 0 || len(b.checks) == 0 {
		return a
	}
	return &checkedAuth{Auth: a, block: b}
}

type checkedAuth struct {
	protocols.Auth
	block     *queuedBlock
	nextCheck int // index at which to start searching block.checks, which are usually used in order
}

// VerifyApp returns the result of the background check of a signature. If Config.Checks did not predict this signature,
// VerifyApp verifies it now. That happens, for example, if an earlier block in the backlog changed a key.
func (a *checkedAuth) VerifyApp(c protocols.SigCheck) bool {
	for range a.block.checks {
		i := a.nextCheck
		a.nextCheck = (i + 1) % len(a.block.checks)
		if q := &a.block.checks[i]; q.Key == c.Key && q.Cofactored == c.Cofactored &&
			bytes.Equal(q.Signature, c.Signature) && bytes.Equal(q.Message, c.Message) {
			return !slices.Contains(a.block.invalidIndexes, a.block.checkOffset+i)
		}
	}
	return a.Auth.VerifyApp(c)
}
