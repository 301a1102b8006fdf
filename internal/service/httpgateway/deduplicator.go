// SPDX-License-Identifier: Apache-2.0

package httpgateway

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"sync"
	"time"

	"github.com/edgebft/edgebft/internal/service/clusterclient"
	"github.com/edgebft/edgebft/internal/system/httpserver"
)

var errInProgress = httpserver.OutcomeUnknown.With("the operation has no result yet; retry with the same Idempotency-Key")

// deduplicator executes at most one operation per idempotency key.
type deduplicator struct {
	link   *link
	store  *store
	failed chan error // the first error of the store
	// locks maps a key to a channel that is closed when its holder is done. Every holder occupies a request slot or a
	// client id, which bounds the map.
	locks sync.Map
}

func newDeduplicator(l *link, s *store) *deduplicator {
	return &deduplicator{link: l, store: s, failed: make(chan error, 1)}
}

// invoke returns the result for a key, and whether an earlier request has produced it.
func (d *deduplicator) invoke(ctx context.Context, key string, op []byte) (result []byte, replayed bool, err error) {
	digest := sha256.Sum256(op)
	unlock, err := d.lock(ctx, key, digest[:])
	if err != nil {
		return nil, false, err
	}
	known, err := d.lookup(key, digest[:])
	if known != nil && known.isPending() { // since before a restart
		_, _ = d.link.await(ctx) // after a timeout the key may still be pending
		known, err = d.lookup(key, digest[:])
	}
	if err != nil {
		unlock()
		return nil, false, err
	} else if known != nil {
		unlock()
		return known.Result, true, known.problem()
	}
	session, err := d.link.acquire(ctx)
	if err != nil {
		unlock()
		return nil, false, err
	}
	r, done := &record{Digest: digest[:], Op: op}, make(chan error, 1)
	go func() {
		defer unlock()
		done <- d.execute(session, key, r)
	}()
	select {
	case err := <-done:
		return r.Result, false, err
	case <-ctx.Done():
		return nil, false, errInProgress
	}
}

// lock waits for other requests with the same key, unless the key is stored with another operation.
func (d *deduplicator) lock(ctx context.Context, key string, digest []byte) (unlock func(), err error) {
	own := make(chan struct{})
	for {
		holder, held := d.locks.LoadOrStore(key, own)
		if !held {
			return func() {
				d.locks.Delete(key)
				close(own)
			}, nil
		}
		if _, err := d.lookup(key, digest); err != nil {
			return nil, err
		}
		select {
		case <-holder.(chan struct{}):
		case <-ctx.Done():
			return nil, errInProgress
		}
	}
}

// lookup returns the record of a key, or nil.
func (d *deduplicator) lookup(key string, digest []byte) (*record, error) {
	r, err := d.store.get(key)
	if err != nil {
		return nil, d.fail(err)
	}
	if r != nil && !bytes.Equal(r.Digest, digest) {
		return nil, keyReused.With("the Idempotency-Key %q was used with another body; use a new key", key)
	}
	return r, nil
}

// problem returns the response for a record without a result, or nil.
func (r *record) problem() error {
	switch {
	case r.Lost:
		return resultLost.With("outcome unknown: the gateway could not recover the result after a restart or restore; " +
			"the operation was executed at most once, so check the application's state before you use a new key")
	case r.isPending():
		return errInProgress
	}
	return nil
}

// execute sets r.Result. It does not release the session while the store may list the key as pending.
func (d *deduplicator) execute(session *clusterclient.Session, key string, r *record) error {
	next, err := session.Next()
	if err != nil {
		return err // the connection is closed
	}
	r.Client, r.Timestamp = next.Client, next.Timestamp
	if err := d.store.begin(key, r, time.Now()); errors.As(err, new(httpserver.Problem)) {
		session.Release()
		return err
	} else if err != nil {
		return d.fail(err)
	}
	if r.Result, err = session.Invoke(context.Background(), r.Op); err != nil {
		return errInProgress
	}
	if err := d.store.finish(key, r.finished(r.Result), time.Now()); err != nil {
		return d.fail(err)
	}
	session.Release()
	return nil
}

// fail stops the gateway, because the content of the store is uncertain after an error.
func (d *deduplicator) fail(err error) error {
	select {
	case d.failed <- err:
	default:
	}
	return errInProgress
}
