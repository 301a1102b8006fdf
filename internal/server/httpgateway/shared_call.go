// SPDX-License-Identifier: Apache-2.0

package httpgateway

import (
	"context"
	"sync"
	"time"
)

// sharedCall coalesces concurrent calls of a function: all waiting callers share its next run, and runs never overlap.
// Unlike with singleflight, a caller never joins a run that has already begun, so it never gets a stale outcome.
type sharedCall struct {
	run func() error
	// minInterval is the minimum time between two runs.
	minInterval time.Duration

	mu      sync.Mutex
	nextRun *sharedRun
	running bool
}

type sharedRun struct {
	done chan struct{}
	err  error
}

// schedule schedules a run, unless one is scheduled already.
func (c *sharedCall) schedule() *sharedRun {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.nextRun == nil {
		c.nextRun = &sharedRun{done: make(chan struct{})}
	}
	if !c.running {
		c.running = true
		go c.loop()
	}
	return c.nextRun
}

func (c *sharedCall) loop() {
	for r := c.takeNextRun(); r != nil; r = c.takeNextRun() {
		r.err = c.run()
		close(r.done)
		time.Sleep(c.minInterval)
	}
}

func (c *sharedCall) takeNextRun() (r *sharedRun) {
	c.mu.Lock()
	defer c.mu.Unlock()
	r, c.nextRun, c.running = c.nextRun, nil, c.nextRun != nil
	return r
}

func (c *sharedCall) scheduleAndWait(ctx context.Context) error {
	r := c.schedule()
	select {
	case <-r.done:
		return r.err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
