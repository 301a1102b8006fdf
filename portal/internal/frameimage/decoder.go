// SPDX-License-Identifier: Apache-2.0

package frameimage

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"sync"
	"time"
)

// Decoder decodes one image at a time, which bounds the memory of all its callers together. It schedules the callers by
// the highest ratio of waiting time to cost. Expensive images therefore cannot hold up cheap images, and do not starve.
// The zero value is ready for use.
type Decoder struct {
	mu      sync.Mutex
	busy    bool
	waiters []*waiter
}

type waiter struct {
	since    time.Time
	cost     int
	admitted chan struct{}
}

// Resolution decodes a whole image, and returns its Header.Lines. It also fails if ctx ends before decoding begins.
func (d *Decoder) Resolution(ctx context.Context, img []byte) (lines uint16, err error) {
	h, err := ReadHeader(img)
	if err != nil {
		return 0, err
	}
	if !d.acquire(ctx, h.cost) {
		return 0, context.Cause(ctx)
	}
	defer d.release()
	if _, err := h.decode(bytes.NewReader(img)); err != nil {
		return 0, invalidImageError(err)
	}
	return h.Lines, nil
}

// acquire waits for the caller's turn. It returns false if ctx ends first.
func (d *Decoder) acquire(ctx context.Context, cost int) bool {
	w := &waiter{time.Now(), cost, make(chan struct{})}
	d.mu.Lock()
	d.waiters = append(d.waiters, w)
	d.admitNext()
	d.mu.Unlock()
	select {
	case <-w.admitted:
		return true
	case <-ctx.Done():
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return !d.remove(w) // the caller may have been admitted meanwhile
}

func (d *Decoder) release() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.busy = false
	d.admitNext()
}

func (d *Decoder) admitNext() {
	if d.busy || len(d.waiters) == 0 {
		return
	}
	now := time.Now()
	ratio := func(w *waiter) float64 { return float64(now.Sub(w.since)+1) / float64(w.cost) }
	next := slices.MaxFunc(d.waiters, func(a, b *waiter) int { return cmp.Compare(ratio(a), ratio(b)) })
	d.remove(next)
	d.busy = true
	close(next.admitted)
}

func (d *Decoder) remove(w *waiter) (found bool) {
	i := slices.Index(d.waiters, w)
	if i >= 0 {
		d.waiters = slices.Delete(d.waiters, i, i+1)
	}
	return i >= 0
}
