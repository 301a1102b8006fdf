// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// appendedNote is the note of an event whose Index is the length of the local history, including the requests that are
// logged but not executed yet.
const appendedNote = "appended"

const (
	// maxChunkSignatures bounds the signatures of one Env.Check. The host divides them among its cores.
	maxChunkSignatures = 128
	// maxSignaturesInFlight bounds the signatures queued at the host. The host authenticates incoming messages on the
	// same cores, so a long queue would delay them.
	maxSignaturesInFlight = 384
	// maxPendingRequests is the number of unexecuted requests at which further client requests are deferred. It limits
	// the abort history and the work that Stop has to finish.
	maxPendingRequests = 256
)

// pipeline holds the tail of the local history: batches that wait for the verification of the signatures in their
// operations.
//
// Invariant: batches are logged before they enter the pipeline, and are executed in order before the instance stops.
type pipeline struct {
	batches       []*pendingBatch
	requestCount  int                         // total number of requests in batches
	lastTimestamp map[protocols.NodeID]uint64 // timestamp of each client's last request in batches

	chunks             map[uint64]signatureChunk // verifications in progress, keyed by the id passed to Env.Check
	signaturesInFlight int                       // total number of signatures in chunks
	lastCheckID        uint64

	executing bool // guards executeVerified against reentry
	flushDue  bool // set if Instance.Flush must be called once the pipeline is empty
}

type pendingBatch struct {
	items      []historyItem // their executedCount is not set until execution
	requests   []protocols.Request
	onExecuted func([]Done)
	// verdicts is nil until the verification begins. It is complete when all its checks are answered.
	verdicts                         *smr.Prechecked
	submittedChecks, completedChecks int
}

func (b *pendingBatch) verified() bool {
	return b.verdicts != nil && b.completedChecks == len(b.verdicts.Checks())
}

// signatureChunk is the part of a batch's checks that one Env.Check covers.
type signatureChunk struct {
	batch       *pendingBatch
	first, size int
}

// Append logs fresh requests, appends them to the local history, and verifies the signatures in their operations on
// other cores. Length, History, Repeated and Fresh include them immediately, and they will be in this replica's ABORT,
// so the caller may forward them. They are executed after the current handler, at the latest when the instance stops.
// Then onExecuted, if not nil, is called. It may send messages, but must not append requests or stop the instance.
func (x *Replica) Append(requests []*protocols.Request, onExecuted func([]Done)) {
	if len(requests) == 0 {
		return
	}
	p := &x.pipeline
	b := &pendingBatch{requests: x.logExecuted(requests), items: x.itemsOf(requests, false), onExecuted: onExecuted}
	p.batches, p.requestCount = append(p.batches, b), p.requestCount+len(requests)
	x.submitSignatureChecks()
	if len(p.batches) > 1 || !b.verified() {
		x.env.Emit(protocols.Event{
			Kind: protocols.EventProtocol, View: x.current.number, Index: x.Length(), Note: appendedNote,
		})
	}
	for _, r := range requests {
		p.lastTimestamp[r.Client] = r.Timestamp
	}
}

// submitSignatureChecks passes signatures to the host, oldest first, up to maxSignaturesInFlight.
func (x *Replica) submitSignatureChecks() {
	p := &x.pipeline
	for _, b := range p.batches {
		if p.signaturesInFlight >= maxSignaturesInFlight {
			return
		}
		if b.verdicts == nil {
			// The signatures to check depend on the application state, so determine them as late as possible.
			b.verdicts = x.exec.Precheck(b.requests)
		}
		checks := b.verdicts.Checks()
		for b.submittedChecks < len(checks) && p.signaturesInFlight < maxSignaturesInFlight {
			size := min(maxChunkSignatures, len(checks)-b.submittedChecks)
			p.lastCheckID++
			p.chunks[p.lastCheckID] = signatureChunk{b, b.submittedChecks, size}
			x.env.Check(p.lastCheckID, checks[b.submittedChecks:b.submittedChecks+size])
			b.submittedChecks, p.signaturesInFlight = b.submittedChecks+size, p.signaturesInFlight+size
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
	c.batch.completedChecks, p.signaturesInFlight = c.batch.completedChecks+c.size, p.signaturesInFlight-c.size
	x.submitSignatureChecks()
}

// executeVerified executes the verified batches at the front of the pipeline. It runs at the end of every handler.
func (x *Replica) executeVerified() {
	p := &x.pipeline
	if p.executing {
		return
	}
	p.executing = true
	for len(p.batches) > 0 && p.batches[0].verified() {
		congested := p.requestCount >= maxPendingRequests
		if x.executeNext() {
			x.advanceStableCheckpoint()
		}
		if congested && p.requestCount < maxPendingRequests {
			x.retryDeferred()
		}
	}
	p.executing = false
	if p.flushDue && len(p.batches) == 0 {
		p.flushDue = false
		x.Later()
	}
	x.stopIfBlocksNeedBatches()
	x.notary.Flush()
}

// drainPipeline executes all batches now, verifying the remaining signatures on this lane. It handles no other message,
// so the current instance does not change.
func (x *Replica) drainPipeline() {
	p := &x.pipeline
	for len(p.batches) > 0 {
		x.executeNext()
	}
	clear(p.chunks)
	p.signaturesInFlight = 0
}

// executeNext executes the oldest batch, and reports whether the history passed a checkpoint.
func (x *Replica) executeNext() (tookCheckpoint bool) {
	p := &x.pipeline
	b := p.batches[0]
	p.batches, p.requestCount = slices.Delete(p.batches, 0, 1), p.requestCount-len(b.items)
	for i := range b.items {
		if k := b.items[i].Key(); p.lastTimestamp[k.Client] == k.Timestamp {
			delete(p.lastTimestamp, k.Client)
		}
	}
	if !b.verified() {
		b.verdicts = nil // discard partial verdicts, because an unanswered check would count as passed
	}
	done, tookCheckpoint := x.executeItems(b.items, b.verdicts)
	if b.onExecuted != nil {
		b.onExecuted(done)
	}
	return tookCheckpoint
}

// verdictsOf applies verify to each signature in a request and returns the verdicts, or nil if verify is nil.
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
