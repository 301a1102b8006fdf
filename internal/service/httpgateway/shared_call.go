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

	running sync.Mutex

	mu   sync.Mutex
	next *sharedRun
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
		go c.execute(c.next)
	}
	return c.next
}

func (c *sharedCall) execute(r *sharedRun) {
	c.running.Lock()
	defer c.running.Unlock()
	c.mu.Lock()
	c.next = nil
	c.mu.Unlock()
	r.err = c.run()
	close(r.done)
	time.Sleep(c.pause)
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
