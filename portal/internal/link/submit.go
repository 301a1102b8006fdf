// SPDX-License-Identifier: Apache-2.0

package link

import (
	"bytes"
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/internal/cluster/clusterclient"
	"github.com/edgebft/edgebft/internal/contract/batcher"
	"github.com/edgebft/edgebft/internal/contract/clockview"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/portal/internal/order"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/workloads/agents"
)

// outbox passes operations from any goroutine to the batcher.
type outbox struct {
	batcher         *batcher.Batcher
	batcherClientID protocols.NodeID // a client on the batcher's event loop
	drainScheduled  atomic.Bool      // a call of drain is scheduled

	epochRecord         *epoch.Record // the epoch record at the last call of canBundle
	recordAllowsBundles bool

	mu          sync.Mutex
	submissions []batcher.Submission
}

// addSenders adds the clients that submit all transactions and clock ticks. They share one event loop.
func (l *Link) addSenders(c *Config, newClient func(protocols.NodeID) protocols.Client) error {
	grant := &cluster.PortalGrants(c.Cluster)[c.Portal]
	first, count := grant.Senders()
	if c.Clock {
		first, count = grant.Collector(), count+1
	}
	b := batcher.New(batcher.Config{
		Instances: l.system.Entry.BaseInstances, CanBundle: l.canBundle, OnCommit: c.OnCommit,
		Interval: cluster.BundleInterval(l.cluster, l.currentRecord),
	})
	l.outbox.batcher, l.outbox.batcherClientID = b, first
	l.tickClient = tickClient{Client: b.TickClient(), onLatency: l.onLatency, minPeriod: c.MinTickPeriod, ledger: c.Ledger}
	return l.host.AddClients(nettcp.ClientsSpec{First: first, Count: count, New: func(id protocols.NodeID) protocols.Client {
		if id != grant.Collector() {
			return b.AddClient(newClient(id))
		}
		collector := l.system.Load.Collector(&l.tickClient).(*agents.Collector)
		l.collector.Store(collector)
		if l.poller == nil { // a portal that polls the journal sees ticks too late to act as a standby
			collector.Standby(c.Portal, l.observeClock)
		}
		return collector
	}})
}

// minBundlingClusterVersion is the first cluster version in which the limit on each of a replica's logs accounts for
// the byte size of bundles.
const minBundlingClusterVersion = 6

// canBundle reports whether several transactions may be packed into one consensus operation, called a bundle.
//
// Bundling requires certified blocks. Without them, portals poll the validators' journal, which a few bundles would
// fill. Bundling also requires a block size of one operation. Bundles reduce the number of operations, so a block with
// room for several operations would not fill up.
func (l *Link) canBundle() bool {
	record := l.currentRecord()
	if o := &l.outbox; o.epochRecord != record {
		o.epochRecord = record
		o.recordAllowsBundles = l.poller == nil && record.Version >= minBundlingClusterVersion &&
			cluster.OptionsAt(l.cluster, record).Int(scenario.BlockOption) == 1 &&
			!l.cluster.Resolved().Gateways.Options().Unbundled
	}
	return l.outbox.recordAllowsBundles && l.ledger.Progress().AcceptsBundles
}

// currentRecord returns the record of the latest known epoch. Call it only on the batcher's event loop.
func (l *Link) currentRecord() *epoch.Record {
	if l.uplink != nil { // with an uplink, this runs on the follower's event loop and may read that follower's state
		return l.follower.Trail().Record()
	}
	record, _ := l.system.Epoch()
	return record
}

func (l *Link) observeClock() clockview.Observation {
	caughtUp, p := l.caughtUp.Load(), l.ledger.Progress()
	o := clockview.Observation{Tick: p.Tick, Now: p.Reading, Paused: p.Paused, Submitted: l.outbox.batcher.Added()}
	if caughtUp { // during catch-up, the last tick may look old only because this copy lags
		o.Age = time.Since(time.Unix(0, l.cluster.Origin)) - time.Duration(p.Reading)*time.Millisecond
	}
	return o
}

// CommitWait returns how long the oldest request in flight has waited for its result. Every portal submits a request at
// startup, so this also exposes an idle standby whose requests the validators ignore.
func (l *Link) CommitWait() (wait time.Duration) {
	l.host.Do(l.outbox.batcherClientID, func(env protocols.LoadEnv) { wait = l.outbox.batcher.LongestWait(env.Now()) })
	return wait
}

// CaughtUp records that the ledger copy has applied all blocks that were ordered before the portal started.
func (l *Link) CaughtUp() { l.caughtUp.Store(true) }

// Submit returns the result that f+1 replicas agree on. If ctx ends first, the operation may still be ordered.
func (l *Link) Submit(ctx context.Context, op []byte) ([]byte, error) {
	return l.awaitResult(ctx, op, l.submit)
}

// SubmitAsync implements order.Cluster.
func (l *Link) SubmitAsync(ctx context.Context, op []byte, onError func(error)) {
	l.submit(ctx, op, func(_ []byte, err error) {
		if err != nil {
			onError(err)
		}
	})
}

// submitFunc submits an operation, which must not change afterwards. It calls onResult at most once, usually on the
// batcher's event loop. The result is valid only during that call.
type submitFunc func(ctx context.Context, op []byte, onResult func(result []byte, err error))

// submit is the submitFunc for the operations of users. It records their latency.
func (l *Link) submit(ctx context.Context, op []byte, onResult func([]byte, error)) {
	// Fail at once if the uplink is down. The operation could otherwise queue behind others that wait for the follower.
	if l.uplink != nil {
		if err := l.uplink.checkIsUp(); err != nil {
			onResult(nil, err)
			return
		}
	}
	began := time.Now()
	l.enqueue(ctx, op, func(result []byte, err error) {
		if err == nil {
			l.onLatency(time.Since(began))
		}
		if l.poller != nil {
			l.poller.notifyOrdered()
		}
		onResult(result, err)
	})
}

// enqueue is the submitFunc that passes an operation to the batcher.
func (l *Link) enqueue(ctx context.Context, op []byte, onResult func([]byte, error)) {
	o := &l.outbox
	s := batcher.Submission{Op: op, Expired: func() bool { return ctx.Err() != nil }, OnResult: onResult}
	order.Enqueue(ctx, func() { o.add(s) }, func() {
		if !o.drainScheduled.Swap(true) {
			go l.host.Do(o.batcherClientID, o.drain) // Do waits for the event loop, and cannot be cancelled
		}
	})
}

// awaitResult submits an operation and waits for its result.
func (l *Link) awaitResult(ctx context.Context, op []byte, submit submitFunc) ([]byte, error) {
	var result []byte
	done := make(chan error, 1)
	submit(ctx, op, func(r []byte, err error) {
		result = bytes.Clone(r)
		done <- err
	})
	select {
	case err := <-done:
		return result, err
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: %w", clusterclient.ErrOutcomeUnknown, context.Cause(ctx))
	case <-l.stopCtx.Done():
		return nil, fmt.Errorf("%w: %w", clusterclient.ErrOutcomeUnknown, clusterclient.ErrClosed)
	}
}

func (o *outbox) add(s batcher.Submission) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.submissions = append(o.submissions, s)
}

func (o *outbox) drain(env protocols.LoadEnv) {
	o.drainScheduled.Store(false)
	o.mu.Lock()
	waiting := o.submissions
	o.submissions = nil
	o.mu.Unlock()
	for _, s := range waiting {
		if err := o.batcher.Add(s); err != nil {
			s.OnResult(nil, fmt.Errorf("%w: %w", order.ErrNotSent, err))
		}
	}
	o.batcher.Flush(env.Now())
}
