// SPDX-License-Identifier: Apache-2.0

// Package lastseen caches the ledger records that a selling device needs: the records of the device, of its callers and
// of their payment channels. The device checks each call against the cache, so it can keep selling while no portal
// responds.
//
// The cache must not get too old. A payer may start a channel's settlement period just after the device's last update.
// If the device does not claim its payments within that period, the payer gets the whole deposit back. The device
// therefore accepts payments only while the cached state is younger than half the period. The other half is left for
// the claim.
package lastseen

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/edgebft/edgebft/internal/base/httpserver"
	"github.com/edgebft/edgebft/portal/internal/direct"
	"github.com/edgebft/edgebft/portal/internal/quota"
)

const (
	// RefreshInterval is the pause between two calls of Refresh. After a failed read, cached records are used without a
	// recheck for two such intervals, so that callers do not wait for an unreachable portal.
	RefreshInterval = time.Minute
	// recheckAge is the age above which a cached record is reread before it is used.
	recheckAge     = 5 * time.Second
	recheckTimeout = 2 * time.Second
	readTimeout    = 10 * time.Second
	// readsPerSecond limits the ledger reads of each table, so that callers cannot exhaust the device's rate limit at the
	// portal.
	readsPerSecond = 10
	// A table that holds maxRecords records evicts the least recently used record. It also evicts any record that has
	// been unused for maxUnusedTime.
	maxRecords    = 1024
	maxUnusedTime = 7 * 24 * time.Hour
)

// Ledger reads the portal's API. *client.Client implements it.
type Ledger interface {
	Get(ctx context.Context, path string, into any) error
}

// View is a device's cache of ledger records. It is safe for concurrent use.
type View struct {
	client Ledger
	key    direct.Key
	dir    string
	log    *slog.Logger
	saveMu sync.Mutex

	mu            sync.Mutex
	lastFailureAt time.Time // when the last read failed; zero if it succeeded
	newestHeight  timedHeight
	self          table[direct.ID, Self]
	callers       table[direct.Key, Caller]
	channels      table[direct.ID, Channel]
	deviceID      direct.ID
}

type record[V comparable] struct {
	Value V
	// Seen is a time at which Value is known to have matched the ledger. Used is the time of the record's last use.
	Seen, Used    time.Time
	readStartedAt time.Time     // when the read began
	recheckDone   chan struct{} // closed when the recheck in progress ends
}

type table[K, V comparable] struct {
	view    *View
	records map[K]*record[V]
	// read fetches a record from the ledger, with a time at which the record was current. It returns the zero value for a
	// record that should not be cached.
	read    func(context.Context, K) (V, time.Time, error)
	limiter *rate.Limiter
	// turns admits one read per requester to the limiter's queue, so that one requester cannot fill that queue.
	turns *quota.Table[any]
}

func newTable[K, V comparable](v *View, read func(context.Context, K) (V, time.Time, error)) table[K, V] {
	return table[K, V]{
		v, make(map[K]*record[V]), read, rate.NewLimiter(readsPerSecond, 2*readsPerSecond), quota.New[any](1),
	}
}

// New returns an empty view for the device with the given public key. If the directory dir exists, the view is saved
// there.
func New(c Ledger, key direct.Key, dir string, log *slog.Logger) *View {
	v := &View{client: c, key: key, dir: dir, log: log}
	v.self, v.callers, v.channels = newTable(v, v.readSelf), newTable(v, v.readCaller), newTable(v, v.readChannel)
	return v
}

// Start reads the device's own records. Either Start or Load must succeed before the view is used.
func (v *View) Start(ctx context.Context, device direct.ID) error {
	v.mu.Lock()
	v.deviceID = device
	v.mu.Unlock()
	if err := v.self.readAndStore(ctx, device, time.Minute); !errors.Is(err, errUnconfirmed) &&
		!errors.Is(err, errPortalBehind) {
		return err
	}
	return nil
}

// RereadSelf rereads the device's own records. Call it after a transaction that changes them.
func (v *View) RereadSelf(ctx context.Context) error {
	return v.self.readAndStore(ctx, v.loadDeviceID(), readTimeout)
}

// get returns the record for a key. It reads the ledger if the record is not cached, if a recheck is due, or if the
// callback "sufficient" returns false for the cached record. The read counts against the requester.
func (t *table[K, V]) get(ctx context.Context, key K, requester any, sufficient func(record[V]) bool,
) (record[V], error) {
	t.recheck(ctx, key)
	r, known := t.getAndMarkUsed(key)
	if known && (sufficient == nil || sufficient(r)) {
		return r, nil
	}
	if t.awaitTurn(ctx, requester) != nil {
		return r, httpserver.Unavailable.With("the device is busy with new callers; retry later")
	}
	err := t.readAndStore(context.WithoutCancel(ctx), key, readTimeout)
	if r, known = t.getAndMarkUsed(key); known || err == nil {
		return r, nil
	}
	return r, httpserver.Unavailable.With(
		"the device cannot reach the ledger, and has not seen this key or channel before; retry later")
}

// awaitTurn waits until the rate limit allows a read for the requester.
func (t *table[K, V]) awaitTurn(ctx context.Context, requester any) error {
	ctx, cancel := context.WithTimeout(ctx, recheckTimeout)
	defer cancel()
	release, err := t.turns.Acquire(ctx, requester, 1)
	if err != nil {
		return err
	}
	defer release()
	return t.limiter.Wait(ctx)
}

func (t *table[K, V]) getAndMarkUsed(key K) (_ record[V], known bool) {
	t.view.mu.Lock()
	defer t.view.mu.Unlock()
	r := t.records[key]
	if r == nil {
		return record[V]{}, false
	}
	r.Used = time.Now()
	return *r, true
}

// peek returns a cached value, or the zero value. It does not update the time of the record's last use.
func (t *table[K, V]) peek(key K) (v V) {
	t.view.mu.Lock()
	defer t.view.mu.Unlock()
	if r := t.records[key]; r != nil {
		v = r.Value
	}
	return v
}

// recheck rereads a record if that is due. Concurrent calls wait for the same read; otherwise they could accept a
// revoked key while the read is in progress.
func (t *table[K, V]) recheck(ctx context.Context, key K) {
	t.view.mu.Lock()
	r := t.records[key]
	if r == nil || age(r.readStartedAt) <= recheckAge || time.Since(t.view.lastFailureAt) <= 2*RefreshInterval {
		t.view.mu.Unlock()
		return
	}
	if running := r.recheckDone; running != nil {
		t.view.mu.Unlock()
		<-running
		return
	}
	r.recheckDone = make(chan struct{})
	t.view.mu.Unlock()
	_ = t.readAndStore(context.WithoutCancel(ctx), key, recheckTimeout) // on failure, the old record remains
	t.view.mu.Lock()
	defer t.view.mu.Unlock()
	close(r.recheckDone)
	r.recheckDone = nil
}

// readAndStore reads a record and stores it.
func (t *table[K, V]) readAndStore(ctx context.Context, key K, timeout time.Duration) (err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	r := record[V]{readStartedAt: time.Now()}
	r.Value, r.Seen, err = t.read(ctx, key)
	if t.store(key, r, err) {
		t.view.save()
	}
	return err
}

func (t *table[K, V]) store(key K, r record[V], failure error) (changed bool) {
	t.view.mu.Lock()
	defer t.view.mu.Unlock()
	if t.view.lastFailureAt = (time.Time{}); failure != nil {
		t.view.lastFailureAt = time.Now()
		return false
	}
	var zero V
	switch old := t.records[key]; {
	case old != nil:
		if old.readStartedAt.After(r.readStartedAt) { // a read that started later has already stored its result
			return false
		}
		changed = old.Value != r.Value
		old.Value, old.Seen, old.readStartedAt = r.Value, r.Seen, r.readStartedAt
		return changed
	case r.Value == zero:
		return false
	case len(t.records) >= maxRecords:
		delete(t.records, slices.MinFunc(slices.Collect(maps.Keys(t.records)), func(a, b K) int {
			return t.records[a].Used.Compare(t.records[b].Used)
		}))
	}
	r.Used = r.readStartedAt
	t.records[key] = &r
	return true
}

// Refresh rereads all records, so that they are current when an outage begins.
func (v *View) Refresh(ctx context.Context) error {
	if err := v.RereadSelf(ctx); err != nil {
		return err
	}
	defer v.save()
	if _, err := v.Self(ctx); err != nil {
		v.log.Warn("refusing all payers", "reason", err)
	}
	return errors.Join(v.channels.refresh(ctx), v.callers.refresh(ctx), v.pruneClosedMarkers())
}

func (t *table[K, V]) refresh(ctx context.Context) error {
	var zero V
	t.view.mu.Lock()
	maps.DeleteFunc(t.records,
		func(_ K, r *record[V]) bool { return r.Value == zero || time.Since(r.Used) > maxUnusedTime })
	keys := slices.Collect(maps.Keys(t.records))
	t.view.mu.Unlock()
	for _, key := range keys {
		if err := t.limiter.Wait(ctx); err != nil {
			return err
		}
		if err := t.readAndStore(ctx, key, readTimeout); err != nil {
			return err
		}
	}
	return nil
}

// Evict removes a closed channel from the cache. Call Evict before deleting the stored total of the channel's payments;
// otherwise the payer could spend old promises again.
func (v *View) Evict(channel direct.ID) {
	v.mu.Lock()
	defer v.mu.Unlock()
	// Keep an empty record until Refresh deletes it, so that a read in progress cannot restore the channel.
	if r := v.channels.records[channel]; r != nil {
		r.Value, r.readStartedAt = Channel{}, time.Now()
	}
}

func (v *View) loadDeviceID() direct.ID {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.deviceID
}
