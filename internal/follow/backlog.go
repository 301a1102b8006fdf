// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"bytes"
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

const (
	// Thresholds for the size of the backlog, in bytes. At pullBacklog the follower stops pulling, at offerBacklog it
	// drops offered pieces, and above maxBacklog it executes blocks without waiting for their background checks.
	pullBacklog  = 512 << 10
	offerBacklog = 4 << 20
	maxBacklog   = 16 << 20
	// checkWindow limits the signatures being verified; once it is reached, later blocks wait. The limit is needed
	// because incoming messages are verified on the same cores.
	checkWindow = 512
	// checkBatch is the number of requests that fills a batch. Short blocks are batched into one Env.Check.
	checkBatch = 32
)

// backlog holds the certified blocks whose application signatures are being verified.
type backlog struct {
	blocks     []*queuedBlock // ascending
	bytes      int
	started    int // number of leading blocks whose checks have started
	signatures int // number of signatures in the started blocks
}

type queuedBlock struct {
	certificate *smr.Certificate
	requests    []protocols.Request
	pieces      []storedPiece
	counter     *uint64
	size        int

	checks  []protocols.SigCheck
	checkID uint64 // 0 unless the verdicts are pending
	invalid []int  // indexes into the shared check, in which this block's signatures begin at offset
	offset  int
}

// assembled returns the position at which the last complete block ends.
func (f *Follower) assembled() uint64 {
	if n := len(f.backlog.blocks); n > 0 {
		return f.backlog.blocks[n-1].certificate.Applied
	}
	return f.at.Applied
}

func (f *Follower) enqueue(b *queuedBlock) {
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
	for _, b := range f.backlog.blocks[:f.backlog.started] {
		if b.checkID == m.ID {
			b.checkID, b.invalid = 0, m.Bad
		}
	}
	f.executeBacklog()
}

// executeBacklog applies the blocks that have their verdicts, in order, and starts further checks.
func (f *Follower) executeBacklog() {
	for q := &f.backlog; len(q.blocks) > 0; {
		for batch := q.nextBatch(); len(batch) > 0; batch = q.nextBatch() {
			f.startChecks(batch)
		}
		b := q.blocks[0]
		if b.checkID != 0 && q.bytes <= maxBacklog {
			return
		}
		q.blocks[0] = nil
		*q = backlog{q.blocks[1:], q.bytes - b.size, q.started - 1, q.signatures - len(b.checks)}
		f.apply(b)
	}
}

// nextBatch returns the blocks to check next. A batch that is not full waits for the previous check.
func (q *backlog) nextBatch() []*queuedBlock {
	if q.signatures >= checkWindow {
		return nil
	}
	waiting, requests := q.blocks[q.started:], 0
	for i, b := range waiting {
		if requests += len(b.requests); requests >= checkBatch {
			return waiting[:i+1]
		}
	}
	if q.started > 0 && q.blocks[q.started-1].checkID != 0 {
		return nil
	}
	return waiting
}

func (f *Follower) startChecks(batch []*queuedBlock) {
	checks := make([]protocols.SigCheck, 0, len(batch))
	f.lastID++
	for _, b := range batch {
		b.offset = len(checks)
		for i := range b.requests {
			checks = f.cfg.Checks(checks, b.certificate.Applied-uint64(len(b.requests)-1-i), b.requests[i].Op)
		}
		if b.checks = checks[b.offset:]; len(checks) > 0 {
			b.checkID = f.lastID
		}
	}
	f.backlog.started += len(batch)
	f.backlog.signatures += len(checks)
	if len(checks) > 0 {
		f.env.Check(f.lastID, checks)
	}
}

// auth returns an Auth that uses the block's verdicts, if it has any.
func (b *queuedBlock) auth(a protocols.Auth) protocols.Auth {
	if b.checkID != 0 || len(b.checks) == 0 {
		return a
	}
	return &checkedAuth{Auth: a, block: b}
}

type checkedAuth struct {
	protocols.Auth
	block *queuedBlock
	next  int // applications usually verify in the order of their checks
}

// VerifyApp returns the precomputed verdict for a signature. It verifies the signature only if Config.Checks did not
// predict it, for example because a block in the backlog changed a key.
func (a *checkedAuth) VerifyApp(c protocols.SigCheck) bool {
	for range a.block.checks {
		i := a.next
		a.next = (i + 1) % len(a.block.checks)
		if q := &a.block.checks[i]; q.Key == c.Key && q.Cofactored == c.Cofactored &&
			bytes.Equal(q.Signature, c.Signature) && bytes.Equal(q.Message, c.Message) {
			return !slices.Contains(a.block.invalid, a.block.offset+i)
		}
	}
	return a.Auth.VerifyApp(c)
}
