// SPDX-License-Identifier: Apache-2.0

package httpgateway

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/edgebft/edgebft/internal/cluster/clusterclient"
	"github.com/edgebft/edgebft/internal/contract/batcher"
	"github.com/edgebft/edgebft/internal/contract/opbatch"
	"github.com/edgebft/edgebft/internal/server/keystore"
	"github.com/edgebft/edgebft/protocols"
)

var batchFormat = batcher.Format{CanContain: opbatch.CanContain, Encode: opbatch.Encode, Results: opbatch.Results}

// operation is a caller's operation in the pipeline.
type operation struct {
	op  []byte
	key *keystore.Key // nil without an Idempotency-Key

	sent, abandoned bool // guarded by pipeline.mu

	done   chan struct{} // closed when a sent operation has left the pipeline, after result and err are set
	result []byte
	err    error
}

// transport assigns an ID to one protocol request and executes it. On success, Completion.Result must not be nil.
type transport func(keystore.Request) (protocols.Completion, error)

// pipeline runs a batcher for concurrent callers. Its mutex takes the place of the batcher's event loop.
type pipeline struct {
	startedAt time.Time

	mu           sync.Mutex
	batcher      *batcher.Batcher
	lastCommitAt time.Time
}

// newPipeline returns a pipeline that executes requests through the given transport. senders is the maximum number of
// concurrent requests. Operations are batched once canBatch returns true. interval is the batcher's Config.Interval.
func newPipeline(
	instances []string, senders int, canBatch func() bool, interval func() time.Duration, send transport,
) *pipeline {
	p := &pipeline{startedAt: time.Now()}
	p.batcher = batcher.New(batcher.Config{
		Format: &batchFormat, Instances: instances, CanBundle: canBatch,
		Unbounded: true, // the HTTP handler already limits the number of concurrent operations
		OnCommit:  func(uint64, int, int) { p.lastCommitAt = time.Now() },
		Interval:  interval, SetTimer: func(d time.Duration) { time.AfterFunc(d, p.onTimer) },
	})
	for range senders {
		var s *batcher.Sender
		s = p.batcher.AddSender(func(op []byte) {
			request := markSentAndBuildRequest(op, s.Batch())
			go func() {
				c, err := send(request)
				p.mu.Lock()
				defer p.mu.Unlock()
				s.Complete(p.now(), c, err)
			}()
		})
	}
	return p
}

func (p *pipeline) now() protocols.Time { return protocols.Time(time.Since(p.startedAt)) }

func (p *pipeline) onTimer() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.batcher.OnTimer(p.now())
}

func markSentAndBuildRequest(op []byte, batch []batcher.Submission) keystore.Request {
	request := keystore.Request{Op: op, Count: len(batch)}
	for i, s := range batch {
		o := s.Tag.(*operation)
		if o.sent = true; o.key != nil {
			o.key.Position = i
			request.Keys = append(request.Keys, *o.key)
		}
	}
	return request
}

// invoke queues an operation and waits for its result. Any error other than ErrOutcomeUnknown means that the operation
// will not be executed.
func (p *pipeline) invoke(ctx context.Context, o *operation) ([]byte, error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	o.done = make(chan struct{})
	p.mu.Lock()
	p.enqueue(o, false)
	p.batcher.Flush(p.now())
	p.mu.Unlock()
	select {
	case <-o.done:
		return o.result, o.err
	case <-ctx.Done():
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if o.abandoned = true; o.sent {
		return nil, fmt.Errorf("%w: %w", clusterclient.ErrOutcomeUnknown, context.Cause(ctx))
	}
	p.batcher.Remove(o)
	return nil, fmt.Errorf("earlier requests are still waiting for results: %w", context.Cause(ctx))
}

func (p *pipeline) enqueue(o *operation, alone bool) {
	o.sent = false
	_ = p.batcher.Add(batcher.Submission{Op: o.op, Alone: alone, Tag: o, OnResult: func(result []byte, err error) {
		if err != nil {
			o.err = fmt.Errorf("%w: %w", clusterclient.ErrOutcomeUnknown, err)
		} else if deferred := result == nil; deferred && !o.abandoned {
			p.enqueue(o, true)
			return
		}
		o.result = result
		close(o.done)
	}})
}

// sinceCommit returns the time since the cluster last answered a request.
func (p *pipeline) sinceCommit() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return time.Since(p.lastCommitAt)
}

// longestWait returns how long the oldest request in flight has waited for its result.
func (p *pipeline) longestWait() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.batcher.LongestWait(p.now())
}
