// SPDX-License-Identifier: Apache-2.0

package httpgateway

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/edgebft/edgebft/internal/service/clusterclient"
	"github.com/edgebft/edgebft/internal/system/httpserver"
)

var errInProgress = httpserver.OutcomeUnknown.With("the operation has no result yet; retry with the same Idempotency-Key")

// deduplicator executes at most one operation per idempotency key.
type deduplicator struct {
	conn   *clusterclient.Conn
	store  *store
	failed chan error // the first error of the store
	// locks maps a key to a channel that is closed when its holder is done. Every holder occupies a request slot or a
	// client id, which bounds the map.
	locks sync.Map
}

func newDeduplicator(conn *clusterclient.Conn, s *store) *deduplicator {
	return &deduplicator{conn: conn, store: s, failed: make(chan error, 1)}
}

// invoke returns the result for a key, and whether an earlier request has produced it.
func (d *deduplicator) invoke(ctx context.Context, key string, op []byte) (result []byte, replayed bool, err error) {
	digest := sha256.Sum256(op)
	unlock, err := d.lock(ctx, key, digest[:])
	if err != nil {
		return nil, false, err
	}
	if known, err := d.lookup(key, digest[:]); err != nil {
		unlock()
		return nil, false, err
	} else if known != nil {
		unlock()
		return known.Result, true, known.problem()
	}
	session, err := d.conn.Acquire(ctx)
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
		return resultLost.With("outcome unknown: the gateway stopped during this operation and could not recover the " +
			"result; it was executed at most once, so check the application's state before you use a new key")
	case r.Timestamp != 0:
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
	if err := d.store.finish(key, &record{Digest: r.Digest, Result: r.Result}, time.Now()); err != nil {
		return d.fail(err)
	}
	session.Release()
	return nil
}

// fail stops the gateway, because the content of the store is uncertain after an error.
func (d *deduplicator) fail(err error) error {
	select {
	case d.failed <- fmt.Errorf("%s failed: %w; check the disk and restart the gateway", storeFile, err):
	default:
	}
	return errInProgress
}

// resumePending finishes the keys that were in flight when the gateway last stopped.
func resumePending(ctx context.Context, id *clusterclient.Identity, s *store, o *Options) error {
	pending, err := s.pending()
	if err != nil || len(pending) == 0 {
		return err
	}
	o.Logger.Warn("resending operations that were in flight when the gateway stopped", "count", len(pending))
	var requests []clusterclient.Request
	for _, r := range pending {
		requests = append(requests, clusterclient.Request{Key: r.request(), Op: r.Op})
	}
	results, err := clusterclient.Resend(ctx, id, requests, o.Timeout)
	if err != nil {
		return err
	}
	for key, r := range pending {
		result, answered := results[r.request()]
		if !answered {
			o.Logger.Warn("cannot recover a result; the operation was executed at most once", "key", key)
		}
		if err := s.finish(key, &record{Digest: r.Digest, Result: result, Lost: !answered}, time.Now()); err != nil {
			return err
		}
	}
	return nil
}
