// SPDX-License-Identifier: Apache-2.0

package httpgateway

import (
	"context"
	"crypto/sha256"
	"errors"
	"sync"
	"time"

	"github.com/edgebft/edgebft/internal/base/httpserver"
	"github.com/edgebft/edgebft/internal/cluster/clusterclient"
	"github.com/edgebft/edgebft/internal/contract/opbatch"
	"github.com/edgebft/edgebft/internal/server/keystore"
)

var errInProgress = httpserver.OutcomeUnknown.With("the operation has no result yet; retry with the same Idempotency-Key")

// deduplicator executes at most one operation per idempotency key.
type deduplicator struct {
	link *link
	// locks maps each locked idempotency key to a channel that is closed on unlock. The map is bounded, because each
	// lock belongs to an admitted HTTP request or to an operation in flight.
	locks sync.Map
}

// invoke executes op, unless its idempotency key has been used before. In that case it returns the stored result, and
// replayed is true.
func (d *deduplicator) invoke(ctx context.Context, key string, op []byte) (result []byte, replayed bool, err error) {
	digest := sha256.Sum256(op)
	unlock, err := d.lock(ctx, key, digest)
	if err != nil {
		return nil, false, err
	}
	known, err := d.lookup(key, digest)
	if known != nil && known.Pending { // the key has been pending since before a restart
		_ = d.link.awaitOpen(ctx) // after a timeout the key may still be pending
		known, err = d.lookup(key, digest)
	}
	if err != nil {
		unlock()
		return nil, false, err
	} else if known != nil {
		unlock()
		return known.Result, true, problemOf(known)
	}
	o := &operation{op: op, key: &keystore.Key{Name: key, Digest: digest}}
	if err = d.makeRoom(); err == nil {
		result, err = d.link.invoke(ctx, o)
	}
	if errors.Is(err, clusterclient.ErrOutcomeUnknown) {
		go func() {
			defer unlock()
			<-o.done
		}()
		return nil, false, errInProgress
	}
	unlock()
	return result, false, err
}

func (d *deduplicator) makeRoom() error {
	err := d.link.keyStore.MakeRoom(time.Now())
	if o := d.link.options; errors.Is(err, keystore.ErrFull) {
		return storeFull.With("the keys of the last %v fill the limit of %d MiB; "+
			"retry later, raise --key-store-mib or lower --key-retention", o.KeyRetention, o.KeyStoreMiB)
	} else if err != nil {
		return d.link.fail(err)
	}
	return nil
}

// lock locks an idempotency key, and waits if another request holds the lock. It fails instead of waiting if the key is
// already stored with a different operation.
func (d *deduplicator) lock(ctx context.Context, key string, digest [sha256.Size]byte) (unlock func(), err error) {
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
func (d *deduplicator) lookup(key string, digest [sha256.Size]byte) (*keystore.Record, error) {
	r, err := d.link.keyStore.Get(key)
	if err != nil {
		return nil, d.link.fail(err)
	}
	if r != nil && r.Digest != digest {
		return nil, idempotencyKeyReused.With("the Idempotency-Key %q was used with another body; use a new key", key)
	}
	return r, nil
}

// problemOf returns the HTTP error for a key whose result is lost or pending, and nil if the key has a result.
func problemOf(r *keystore.Record) error {
	switch {
	case r.Lost:
		return resultLost.With("outcome unknown: the gateway could not recover the result after a restart or restore; " +
			"the operation was executed at most once, so check the application's state before you use a new key")
	case r.Pending:
		return errInProgress
	}
	return nil
}

// outcomesOf splits the result of a possibly batched request into one outcome per idempotency key.
func outcomesOf(r *keystore.Request, result []byte) []keystore.Outcome {
	if r.Count == 1 {
		return []keystore.Outcome{{Result: result}}
	}
	results, ok := opbatch.Results(result, r.Count)
	outcomes := make([]keystore.Outcome, len(r.Keys))
	for i, key := range r.Keys {
		if outcomes[i].Lost = !ok; ok {
			outcomes[i] = keystore.Outcome{Result: results[key.Position], NotExecuted: results[key.Position] == nil}
		}
	}
	return outcomes
}
