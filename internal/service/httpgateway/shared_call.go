// SPDX-License-Identifier: Apache-2.0

package httpgateway

import (
	"context"
	"sync"
	"time"
)

// sharedCall runs a function for many callers, one run at a time. Unlike with singleflight, a caller never joins a run
// that has already begun, so that the outcome is not older than its call.
type sharedCall struct {
	run func() error
	// pause is the minimum time between two runs.
	pause time.Duration

	mu      sync.Mutex
	next    *sharedRun
	running bool
}

type sharedRun struct {
	done chan struct{}
	err  error
}

// start schedules a run, unless one is scheduled already.
func (c *sharedCall) start() *sharedRun {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.next == nil {
		c.next = &sharedRun{done: make(chan struct{})}
	}
	if !c.running {
		c.running = true
		go c.loop()
	}
	return c.next
}

func (c *sharedCall) loop() {
	for r := c.take(); r != nil; r = c.take() {
		r.err = c.run()
		close(r.done)
		time.Sleep(c.pause)
	}
}

func (c *sharedCall) take() (r *sharedRun) {
	c.mu.Lock()
	defer c.mu.Unlock()
	r, c.next, c.running = c.next, nil, c.next != nil
	return r
}

func (c *sharedCall) wait(ctx context.Context) error {
	r := c.start()
	select {
	case <-r.done:
		return r.err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
