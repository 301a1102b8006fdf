// SPDX-License-Identifier: Apache-2.0

// Package lastseen is a selling device's copy of the ledger records that it needs: its own, its callers' and their
// channels'. The device reads it for each call, and continues from it while no portal responds.
//
// A payer may start a channel's settlement period just after the last state that the device saw, and gets the whole
// deposit back unless the device claims within that period. The device therefore accepts promises only while that
// state is younger than half the period, which leaves it the other half to claim.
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

	"github.com/edgebft/edgebft/internal/system/httpserver"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/direct"
)

const (
	// RefreshInterval is the pause between two calls of Refresh. For twice as long after a failed read, calls do not
	// wait for the portal.
	RefreshInterval = time.Minute
	// recheckAge is the age at which a call rereads a record.
	recheckAge     = 5 * time.Second
	recheckTimeout = 2 * time.Second
	readTimeout    = 10 * time.Second
	// readRate limits each kind of read per second, so that callers cannot use up the device's allowance at the portal.
	readRate = 10
	// A table evicts the least recently used record at maxRecords, and any record after maxUnused.
	maxRecords = 1024
	maxUnused  = 7 * 24 * time.Hour
)

// View is safe for concurrent use.
type View struct {
	client *client.Client
	key    direct.Key
	dir    string
	log    *slog.Logger
	saving sync.Mutex

	mu       sync.Mutex
	failed   time.Time // of the last read, if it failed
	self     table[direct.ID, Self]
	callers  table[direct.Key, Caller]
	channels table[direct.ID, Channel]
	id       direct.ID
}

type record[V comparable] struct {
	Value V
	// Seen is a time at which Value was current.
	Seen, Used time.Time
	checked    time.Time // when the last read began
}

type table[K, V comparable] struct {
	view    *View
	records map[K]*record[V]
	// read returns the zero value for a record that is not worth keeping.
	read    func(context.Context, K) (V, time.Time, error)
	limiter *rate.Limiter
}

func newTable[K, V comparable](v *View, read func(context.Context, K) (V, time.Time, error)) table[K, V] {
	return table[K, V]{v, make(map[K]*record[V]), read, rate.NewLimiter(readRate, 2*readRate)}
}

// New returns an empty view for the device with a public key. If dir exists, the view is stored there.
func New(c *client.Client, key direct.Key, dir string, log *slog.Logger) *View {
	v := &View{client: c, key: key, dir: dir, log: log}
	v.self, v.callers, v.channels = newTable(v, v.readSelf), newTable(v, v.readCaller), newTable(v, v.readChannel)
	return v
}

// Start reads the device's own records. It or Load must succeed before the view is used.
func (v *View) Start(ctx context.Context, device direct.ID) error {
	v.mu.Lock()
	v.id = device
	v.mu.Unlock()
	_, err := v.self.update(ctx, device, time.Minute)
	return err
}

// get returns a record. It reads the ledger if the record is missing or insufficient, or if a recheck is due.
func (t *table[K, V]) get(ctx context.Context, key K, sufficient func(record[V]) bool) (record[V], error) {
	var kept record[V]
	t.view.mu.Lock()
	r, now, due := t.records[key], time.Now(), false
	if r != nil {
		if due = now.Sub(r.checked) > recheckAge && now.Sub(t.view.failed) > 2*RefreshInterval; due {
			r.checked = now // concurrent calls do not wait
		}
		r.Used = now
		kept = *r
	}
	t.view.mu.Unlock()
	timeout := recheckTimeout
	if r == nil || sufficient != nil && !sufficient(kept) {
		wait, cancel := context.WithTimeout(ctx, recheckTimeout)
		defer cancel()
		if timeout = readTimeout; t.limiter.Wait(wait) != nil {
			return kept, httpserver.Unavailable.With("the device is busy with new callers; retry later")
		}
	} else if !due {
		return kept, nil
	}
	switch current, err := t.update(context.WithoutCancel(ctx), key, timeout); {
	case err == nil:
		return current, nil
	case r != nil:
		return kept, nil
	}
	return kept, httpserver.Unavailable.With(
		"the device cannot reach the ledger, and has not seen this key or channel before; retry later")
}

// update reads a record and stores it.
func (t *table[K, V]) update(ctx context.Context, key K, timeout time.Duration) (r record[V], err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	r.checked = time.Now()
	r.Value, r.Seen, err = t.read(ctx, key)
	if t.store(key, r, err) {
		t.view.save()
	}
	return r, err
}

func (t *table[K, V]) store(key K, r record[V], failure error) (changed bool) {
	t.view.mu.Lock()
	defer t.view.mu.Unlock()
	if t.view.failed = (time.Time{}); failure != nil {
		t.view.failed = time.Now()
		return false
	}
	var zero V
	switch old := t.records[key]; {
	case old != nil:
		if old.checked.After(r.checked) { // overtaken by a later read
			return false
		}
		changed, r.Used = old.Value != r.Value, old.Used
		*old = r
		return changed
	case r.Value == zero:
		return false
	case len(t.records) >= maxRecords:
		delete(t.records, slices.MinFunc(slices.Collect(maps.Keys(t.records)), func(a, b K) int {
			return t.records[a].Used.Compare(t.records[b].Used)
		}))
	}
	r.Used = r.checked
	t.records[key] = &r
	return true
}

// Refresh rereads all records, so that an outage finds them current.
func (v *View) Refresh(ctx context.Context) error {
	if _, err := v.self.update(ctx, v.device(), readTimeout); err != nil {
		return err
	}
	defer v.save()
	return errors.Join(v.channels.refresh(ctx), v.callers.refresh(ctx), v.pruneMarks())
}

func (t *table[K, V]) refresh(ctx context.Context) error {
	var zero V
	t.view.mu.Lock()
	maps.DeleteFunc(t.records, func(_ K, r *record[V]) bool { return r.Value == zero || time.Since(r.Used) > maxUnused })
	keys := slices.Collect(maps.Keys(t.records))
	t.view.mu.Unlock()
	for _, key := range keys {
		if err := t.limiter.Wait(ctx); err != nil {
			return err
		}
		if _, err := t.update(ctx, key, readTimeout); err != nil {
			return err
		}
	}
	return nil
}

func (v *View) device() direct.ID {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.id
}
