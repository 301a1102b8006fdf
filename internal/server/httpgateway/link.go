// SPDX-License-Identifier: Apache-2.0

package httpgateway

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/edgebft/edgebft/internal/cluster/clusterclient"
	"github.com/edgebft/edgebft/internal/consensus/padding"
	"github.com/edgebft/edgebft/internal/server/keystore"
	"github.com/edgebft/edgebft/protocols"
)

// /readyz succeeds if the cluster has committed a request within the last maxCommitAge. Otherwise it submits a no-op,
// which must commit within probeTimeout. No-ops are never sent periodically, so an idle gateway causes no writes.
const maxCommitAge, probeTimeout = 5 * time.Second, 3 * time.Second

// link is the gateway's connection to the cluster. It opens only after all requests that were pending at the last
// shutdown are resolved, because a new request would evict their results from the replicas' reply cache.
type link struct {
	options         *Options
	keyStore        *keystore.Store
	keyStoreFailure chan error    // receives the key store's first error
	recoveryStalled chan struct{} // closed if an outage delays the recovery of pending requests
	opened          chan struct{} // closed when the following fields are set

	conn           *clusterclient.Conn
	pipeline       *pipeline
	roster         *roster
	readinessProbe sharedCall
}

func newLink(keys *keystore.Store, o *Options) *link {
	return &link{
		options: o, keyStore: keys, keyStoreFailure: make(chan error,
			1), recoveryStalled: make(chan struct{}), opened: make(chan struct{}),
	}
}

// run resolves the requests that were pending at the last shutdown. It then opens the connection, and keeps it open
// until ctx is done.
func (l *link) run(ctx context.Context, id *clusterclient.Identity) (err error) {
	o := l.options
	resend := func(requests []clusterclient.Request) (clusterclient.Resent, error) {
		return clusterclient.Resend(ctx, id, requests, max(o.Timeout, minResendTimeout))
	}
	if err := resumePending(ctx, l.keyStore, o.Logger, resend, sync.OnceFunc(func() { close(l.recoveryStalled) })); err != nil {
		return err
	}
	dialing, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	if l.conn, err = clusterclient.DialOrdered(dialing, id); err != nil {
		return err
	}
	invoke := func(op []byte) ([]byte, error) { return l.invoke(ctx, &operation{op: op}) }
	l.roster = newRoster(invoke, func() error {
		_, err := l.conn.Authority()
		return err
	})
	l.readinessProbe.run = func() (err error) {
		if l.pipeline.sinceCommit() > maxCommitAge {
			_, err = invoke([]byte(padding.NoOp))
		}
		return err
	}
	l.pipeline = newPipeline(
		l.conn.Instances(), l.conn.ReserveSpare(), l.roster.supportsDevices, l.conn.BundleInterval(), l.send)
	close(l.opened)
	select {
	case <-ctx.Done():
	case <-l.conn.Done():
		err = l.conn.Err()
	}
	return errors.Join(err, l.conn.Close())
}

func (l *link) isOpen() bool {
	select {
	case <-l.opened:
		return true
	default:
		return false
	}
}

func (l *link) awaitOpen(ctx context.Context) error {
	if l.isOpen() {
		return nil
	}
	select {
	case <-l.opened:
		return nil
	case <-ctx.Done():
		return errResuming
	}
}

func (l *link) checkReady(ctx context.Context) error {
	if !l.isOpen() {
		return errResuming
	}
	if !l.conn.Ready() {
		return errors.New("no quorum of replicas is connected")
	}
	if l.pipeline.sinceCommit() <= maxCommitAge {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	if l.readinessProbe.scheduleAndWait(ctx) != nil {
		return fmt.Errorf("this gateway could not commit a no-op within %v; if edgebft cluster status shows a quorum "+
			"and other clients commit, read the gateway's log", probeTimeout)
	}
	return nil
}

// invoke waits until the link is open and a quorum is connected, and then passes the operation to the pipeline.
func (l *link) invoke(ctx context.Context, o *operation) ([]byte, error) {
	if err := l.awaitOpen(ctx); err != nil {
		return nil, err
	}
	if err := l.conn.AwaitQuorum(ctx); err != nil {
		return nil, err
	}
	return l.pipeline.invoke(ctx, o)
}

// send executes one request for the pipeline, and stores its idempotency keys and results. After an error it does not
// release the client id, because reusing the id would evict the result of a key that may still be pending.
func (l *link) send(r keystore.Request) (c protocols.Completion, err error) {
	session, err := l.conn.Acquire(context.Background())
	if err != nil {
		return c, err
	}
	if len(r.Keys) == 0 {
		err = l.keyStore.Sync()
	} else if r.ID, err = session.Next(); err != nil {
		return c, err // the connection is closed
	} else {
		err = l.keyStore.Begin(r)
	}
	if err != nil {
		return c, l.fail(err)
	}
	if c.Result, err = session.Invoke(context.Background(), r.Op); err != nil {
		return c, err
	}
	if len(r.Keys) > 0 {
		if err := l.keyStore.Finish(r.ID, outcomesOf(&r, c.Result), time.Now()); err != nil {
			return c, l.fail(err)
		}
	}
	if c.View = session.View(); c.Result == nil {
		c.Result = []byte{}
	}
	session.Release()
	return c, nil
}

// fail stops the gateway, because the content of the key store is uncertain after an error.
func (l *link) fail(err error) error {
	select {
	case l.keyStoreFailure <- err:
	default:
	}
	return errInProgress
}
