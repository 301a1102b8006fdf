// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// noteAppended is the note of an event whose Index is the length of the local history, including the requests that
// are logged but not executed yet.
const noteAppended = "appended"

const (
	// maxChunk bounds the signatures of one Env.Check. The host divides them among its cores.
	maxChunk = 128
	// maxVerifying bounds the signatures that the host has been asked to verify. Admission uses the same cores, and
	// would otherwise wait behind a long queue.
	maxVerifying = 384
	// maxPending is the number of unexecuted requests at which further requests of clients wait in the queue. It keeps
	// the abort history short, and the work that Stop has to finish.
	maxPending = 256
)

// pipeline holds the tail of the local history: batches that are logged and wait for the verification of the signatures
// in their operations. They are executed in order.
type pipeline struct {
	batches  []*pendingBatch
	requests int                         // in batches
	latest   map[protocols.NodeID]uint64 // timestamp of each client's last request in batches

	chunks    map[uint64]chunk // by the id of Env.Check
	verifying int              // signatures in chunks
	lastID    uint64

	advancing bool // advance is on the stack
	flushDue  bool // Instance.Flush waits until batches is empty
}

type pendingBatch struct {
	items      []item // without their index
	requests   []protocols.Request
	onExecuted func([]Done)
	// verdicts is nil until the verification begins. It is complete when all its checks are answered.
	verdicts        *smr.Prechecked
	asked, answered int
}

func (b *pendingBatch) verified() bool {
	return b.verdicts != nil && b.answered == len(b.verdicts.Checks())
}

// chunk is the part of a batch's checks that one Env.Check covers.
type chunk struct {
	batch       *pendingBatch
	first, size int
}

// Append logs fresh requests as the next ones of the local history, and has the signatures in their operations verified
// on other cores. They count for Length, History, Repeated and Fresh at once, and will be in this replica's ABORT, so the
// caller may pass them on. They are executed after the current handler, at the latest when the instance stops; then
// onExecuted, which may be nil, is called. It may send messages, but must not append requests or stop the instance.
func (x *Replica) Append(requests []*protocols.Request, onExecuted func([]Done)) {
	if len(requests) == 0 {
		return
	}
	p := &x.pipeline
	b := &pendingBatch{requests: x.logExecuted(requests), items: x.itemsOf(requests), onExecuted: onExecuted}
	p.batches, p.requests = append(p.batches, b), p.requests+len(requests)
	x.verifyAhead()
	if len(p.batches) > 1 || !b.verified() {
		x.env.Emit(protocols.Event{Kind: protocols.EventProtocol, View: x.number, Index: x.Length(), Note: noteAppended})
	}
	for _, r := range requests {
		p.latest[r.Client] = r.Timestamp
	}
}

// verifyAhead passes signatures to the host, oldest first, up to maxVerifying.
func (x *Replica) verifyAhead() {
	p := &x.pipeline
	for _, b := range p.batches {
		if p.verifying >= maxVerifying {
			return
		}
		if b.verdicts == nil { // as late as possible: the checks depend on the state
			b.verdicts = x.exec.Precheck(b.requests)
		}
		checks := b.verdicts.Checks()
		for b.asked < len(checks) && p.verifying < maxVerifying {
			size := min(maxChunk, len(checks)-b.asked)
			p.lastID++
			p.chunks[p.lastID] = chunk{b, b.asked, size}
			x.env.Check(p.lastID, checks[b.asked:b.asked+size])
			b.asked, p.verifying = b.asked+size, p.verifying+size
		}
	}
}

// onChecked records the verdicts on a chunk.
func (x *Replica) onChecked(m *protocols.Checked) {
	p := &x.pipeline
	c, ok := p.chunks[m.ID]
	if !ok {
		return
	}
	delete(p.chunks, m.ID)
	bad := slices.Clone(m.Bad)
	for i := range bad {
		bad[i] += c.first
	}
	c.batch.verdicts.Answer(bad)
	c.batch.answered, p.verifying = c.batch.answered+c.size, p.verifying-c.size
	x.verifyAhead()
}

// advance executes the verified batches at the front of the pipeline. It runs at the end of every handler.
func (x *Replica) advance() {
	p := &x.pipeline
	if p.advancing {
		return
	}
	p.advancing = true
	for len(p.batches) > 0 && p.batches[0].verified() {
		congested := p.requests >= maxPending
		if x.executeNext() {
			x.agreed()
		}
		if congested && p.requests < maxPending {
			x.release()
		}
	}
	p.advancing = false
	if p.flushDue && len(p.batches) == 0 {
		p.flushDue = false
		x.Later()
	}
	x.notary.Flush()
}

// drain executes all batches now, and verifies on this lane what has no verdicts yet. It handles no other message
// meanwhile, so the current instance is the same afterwards.
func (x *Replica) drain() {
	p := &x.pipeline
	for len(p.batches) > 0 {
		x.executeNext()
	}
	clear(p.chunks)
	p.verifying = 0
}

// executeNext executes the oldest batch, and reports whether the history passed a checkpoint.
func (x *Replica) executeNext() (marked bool) {
	p := &x.pipeline
	b := p.batches[0]
	p.batches, p.requests = slices.Delete(p.batches, 0, 1), p.requests-len(b.items)
	for i := range b.items {
		if e := &b.items[i].Entry; p.latest[e.Client] == e.Timestamp {
			delete(p.latest, e.Client)
		}
	}
	if !b.verified() {
		b.verdicts = nil // a check without an answer would count as passed
	}
	done, marked := x.executeItems(b.items, b.verdicts)
	if b.onExecuted != nil {
		b.onExecuted(done)
	}
	return marked
}

// verdictsOf returns the answers of verify to the checks of a request, or nil if verify is nil.
func (x *Replica) verdictsOf(r *protocols.Request, verify protocols.Verify) *smr.Prechecked {
	if verify == nil {
		return nil
	}
	verdicts := smr.NewPrechecked(x.exec.Application(), []protocols.Request{*r})
	for i, c := range verdicts.Checks() {
		if !verify(c) {
			verdicts.Answer([]int{i})
		}
	}
	return verdicts
}
