// SPDX-License-Identifier: Apache-2.0

// Package batcher turns the transactions of a portal into requests to the replicas, in the portal's process and in the
// simulator. The HTTP gateway uses it with its own [Format] and senders.
//
// Create a [Batcher] with [New], and give it the portal's protocol clients with [Batcher.AddClient]. One further node
// collects clock readings, and submits the ticks that advance ledger time. That node uses [Batcher.TickClient]. Run all
// these nodes on one event loop. On that loop, call [Batcher.Add] for each transaction that has arrived, and then
// [Batcher.Flush].
//
// One event loop and one FIFO connection per replica make all replicas receive the requests in the same order, which
// keeps the Quorum protocol from aborting. No protocol's safety depends on that order. The replicas may commit the
// requests in flight in any order, so the caller must keep at most one transaction per account in flight.
//
// By default a transaction waits only for requests in flight, as the [Window] decides. With [Config.Interval], it also
// waits until the previous request is old enough, so that the replicas sync their logs less often.
package batcher

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/contract/bundle"
	"github.com/edgebft/edgebft/protocols"
)

// MaxCommitWait is how long a request may wait for its result before its portal or gateway counts as unable to
// commit.
const MaxCommitWait = 10 * time.Second

// Limits of the queue.
const (
	MaxQueued      = 4096
	MaxQueuedBytes = 16 << 20
)

// ErrFull is returned by Add when the queue has reached a limit.
var ErrFull = fmt.Errorf("the queue has reached its limit of %d transactions or %d MiB", MaxQueued, MaxQueuedBytes>>20)

var errMalformedReply = errors.New("the reply to a bundle does not list the results of its transactions")

// Format encodes several operations as one request. Its functions must behave like the functions of the same names in
// package bundle, and have the same limits.
type Format struct {
	CanContain func(op []byte) bool
	Encode     func(ops [][]byte) []byte
	Results    func(result []byte, count int) (each [][]byte, ok bool)
}

// Config configures a Batcher. Its functions are called on the event loop.
type Config struct {
	// Format encodes the requests. If it is nil, the marketplace's bundle format is used.
	Format *Format
	// Unbounded disables the queue limits, for a caller that enforces its own limits.
	Unbounded bool
	// Instances and Forwarded are copied to the fields of the same names in the batcher's [Window].
	Instances []string
	Forwarded bool
	// CanBundle reports whether the ledger can execute bundles yet. While it returns false, each request carries a
	// single operation.
	CanBundle func() bool
	// OnCommit, if set, is called for each committed request. Its arguments are the number of the committing view or
	// instance, the request's number of operations (excluding clock ticks), and the request's size in bytes.
	OnCommit func(view uint64, operations, size int)
	// Interval, if set, returns the minimum time from one request to the next, which may change. Clock ticks, large
	// bundles and operations that cannot be bundled do not wait for it.
	Interval func() time.Duration
	// SetTimer arranges one call of [Batcher.OnTimer] after the given time. Only a batcher that has an Interval and does
	// not use [Batcher.AddClient] needs it.
	SetTimer func(time.Duration)
}

// Submission is a transaction or an ordered read.
type Submission struct {
	// Op is the encoded operation. The caller must not modify it after submitting it.
	Op []byte
	// Expired, if set, reports whether the caller has stopped waiting. An operation that expires in the queue is
	// dropped.
	Expired func() bool
	// OnResult, if set, is called once for an operation that was sent.
	OnResult func(result []byte, err error)
	// Alone makes the batcher send the operation as a separate request, never in a bundle.
	Alone bool
	// Tag is any value by which the caller identifies the submission, in [Sender.Batch] and [Batcher.Remove].
	Tag any

	isTick bool
}

func (s Submission) hasExpired() bool { return s.Expired != nil && s.Expired() }

// Batcher queues operations and sends them in bundles.
type Batcher struct {
	cfg         Config
	window      Window
	senders     []*Sender
	queue       []Submission // oldest first, except that a clock tick goes to the front
	queuedBytes int          // total size of the queued operations
	addedCount  uint64
	windowScale int // the multiple of WindowSize that may be in flight

	hasSent    bool
	lastSentAt protocols.Time
	isTimerSet bool

	isWindowFull bool // at the end of the last Flush
	flushedAt    protocols.Time
	fullTime     time.Duration
}

// New returns a batcher without senders.
func New(c Config) *Batcher {
	if c.Format == nil {
		c.Format = &Format{bundle.CanContain, bundle.Encode, bundle.Results}
	}
	window := Window{Instances: c.Instances, Forwarded: c.Forwarded, LowLatency: true}
	return &Batcher{cfg: c, window: window, windowScale: 1}
}

// DoubleWindow allows twice as many bundles in flight, of the same size. The simulator uses it to test whether the
// window limits a run.
func (b *Batcher) DoubleWindow() { b.windowScale = 2 }

// FullTime returns how long operations have waited behind a full window, up to the last call of Flush.
func (b *Batcher) FullTime() time.Duration { return b.fullTime }

// LongestWait returns how long the oldest request in flight has waited for its result, or 0 if none is in flight.
func (b *Batcher) LongestWait(now protocols.Time) (wait time.Duration) {
	for _, s := range b.senders {
		if len(s.batch) > 0 {
			wait = max(wait, now.Sub(s.sentAt))
		}
	}
	return wait
}

// Sender is a transport through which a Batcher sends requests. It has at most one request in flight.
type Sender struct {
	batcher      *Batcher
	send         func(op []byte)
	batch        []Submission // empty while the sender is idle
	requestBytes int          // size of the request in flight, in bytes
	sentAt       protocols.Time
}

// AddSender adds a transport that sends requests with the function send. For each request, the caller must call
// [Sender.Complete] once, from a later event handler.
func (b *Batcher) AddSender(send func(op []byte)) *Sender {
	s := &Sender{batcher: b, send: send}
	b.senders = append(b.senders, s)
	return s
}

// Batch returns the submissions of the request in flight, in order.
func (s *Sender) Batch() []Submission { return s.batch }

// Add queues an operation for Flush, or returns ErrFull.
func (b *Batcher) Add(s Submission) error {
	b.dropExpired()
	if !b.cfg.Unbounded && (len(b.queue) >= MaxQueued || b.queuedBytes+len(s.Op) > MaxQueuedBytes) {
		return ErrFull
	}
	b.queue, b.queuedBytes = append(b.queue, s), b.queuedBytes+len(s.Op)
	b.addedCount++
	return nil
}

// Remove drops the queued operation that has the given Tag.
func (b *Batcher) Remove(tag any) {
	if i := slices.IndexFunc(b.queue, func(s Submission) bool { return s.Tag == tag }); i >= 0 {
		b.queuedBytes -= len(b.queue[i].Op)
		b.queue = slices.Delete(b.queue, i, i+1)
	}
}

// Added returns the number of operations that Add has accepted.
func (b *Batcher) Added() uint64 { return b.addedCount }

// addTick puts a clock tick at the front of the queue, even if the queue is full, because ledger time pauses while a
// tick is late.
func (b *Batcher) addTick(s Submission) {
	s.isTick = true
	b.queue, b.queuedBytes = slices.Insert(b.queue, 0, s), b.queuedBytes+len(s.Op)
}

// dropExpired drops the expired operations at the front of the queue, skipping over a clock tick.
func (b *Batcher) dropExpired() {
	for len(b.queue) > 0 {
		if q := b.queue; q[0].isTick && len(q) > 1 && q[1].hasExpired() {
			q[0], q[1] = q[1], q[0]
		} else if !q[0].hasExpired() {
			return
		}
		b.pop()
	}
}

func (b *Batcher) pop() Submission {
	s := b.queue[0]
	b.queue[0] = Submission{}
	b.queue, b.queuedBytes = b.queue[1:], b.queuedBytes-len(s.Op)
	return s
}

// Flush sends as many requests as the window allows. It prefers the first idle sender, so that a light load uses few
// senders.
func (b *Batcher) Flush(now protocols.Time) {
	senders, bundling := b.senders, b.cfg.CanBundle()
	if bundling {
		senders = senders[:min(len(senders), b.windowScale*WindowSize)]
	}
	b.fillSenders(now, senders, bundling)
	if b.isWindowFull {
		b.fullTime += max(now.Sub(b.flushedAt), 0)
	}
	b.isWindowFull, b.flushedAt = b.exceedsWindow(bundling), now
}

// exceedsWindow reports whether more operations wait than the window has room for. Busy senders alone do not show that,
// because their bundles grow with the load.
func (b *Batcher) exceedsWindow(bundling bool) bool {
	capacity := len(b.senders)
	if bundling {
		capacity = b.windowScale * bundle.MaxTransactions
	}
	return len(b.queue) > 0 && len(b.queue)+b.window.InFlight() > capacity
}

// fillSenders sends a request through each idle sender, until the window or the queue allows no more.
func (b *Batcher) fillSenders(now protocols.Time, senders []*Sender, bundling bool) {
	for _, s := range senders {
		if len(s.batch) > 0 {
			continue
		}
		b.dropExpired()
		limit := min(len(b.queue), 1)
		if interval := b.interval(); bundling && interval > 0 {
			limit = b.nextPacedBundleSize(now, len(senders), interval)
		} else if bundling {
			limit = b.nextBundleSize(now, len(senders))
		}
		if limit == 0 {
			return
		}
		op := b.takeBatch(s, limit)
		s.requestBytes, s.sentAt = len(op), now
		b.hasSent, b.lastSentAt = true, now
		b.window.Sent(now, len(s.batch))
		s.send(op)
	}
}

// nextBundleSize returns the number of operations for the next request. If requests may overlap, the capacity of one
// bundle is divided among the senders, so that the requests in flight together carry at most one full bundle. Larger
// requests would delay a clock tick, which skips the queue but cannot overtake a request in flight.
func (b *Batcher) nextBundleSize(now protocols.Time, senders int) int {
	maxBatch := bundle.MaxTransactions
	if b.window.allowsOverlap(now) {
		maxBatch = min(b.windowScale*maxBatch/senders, maxBatch)
	}
	return b.window.NextBatchSize(now, Backlog{
		Count: len(b.queue), Full: b.queuedBytes >= bundle.MaxBytes, Senders: senders, MaxBatch: maxBatch,
	})
}

// takeBatch moves up to limit operations from the queue to a sender, and returns them encoded as one request. A single
// operation is returned unchanged, without a bundle around it.
func (b *Batcher) takeBatch(s *Sender, limit int) []byte {
	s.batch = append(s.batch, b.pop())
	ops, size := [][]byte{s.batch[0].Op}, len(s.batch[0].Op)
	for b.dropExpired(); len(b.queue) > 0 && len(ops) < limit && b.canBundle(&s.batch[0]); b.dropExpired() {
		op := b.queue[0].Op
		if size += len(op); size > bundle.MaxBytes || !b.canBundle(&b.queue[0]) {
			break
		}
		s.batch, ops = append(s.batch, b.pop()), append(ops, op)
	}
	if len(ops) == 1 {
		return ops[0]
	}
	return b.cfg.Format.Encode(ops)
}

func (b *Batcher) canBundle(s *Submission) bool { return !s.Alone && b.cfg.Format.CanContain(s.Op) }

// Complete ends the sender's request with a result or an error, and sends further requests.
func (s *Sender) Complete(now protocols.Time, c protocols.Completion, err error) {
	b, batch := s.batcher, s.batch
	s.batch = nil
	b.window.Committed(now, s.sentAt, len(batch), c.View)
	results, ok := [][]byte{c.Result}, true
	if len(batch) > 1 {
		results, ok = b.cfg.Format.Results(c.Result, len(batch))
	}
	if err == nil && !ok {
		err = errMalformedReply
	}
	if operations := len(batch); err == nil && b.cfg.OnCommit != nil {
		if batch[0].isTick {
			operations--
		}
		b.cfg.OnCommit(c.View, operations, s.requestBytes)
	}
	for i, x := range batch {
		switch {
		case x.OnResult == nil:
		case err != nil:
			x.OnResult(nil, err)
		default:
			x.OnResult(results[i], nil)
		}
	}
	b.Flush(now)
}
