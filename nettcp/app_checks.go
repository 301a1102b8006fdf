// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"runtime"
	"sync"

	"github.com/edgebft/edgebft/internal/crypto/edverify"
	"github.com/edgebft/edgebft/nettcp/internal/checkqueue"
	"github.com/edgebft/edgebft/protocols"
)

// appChecks holds the application signatures that the nodes of a host are waiting for.
type appChecks struct {
	mu    sync.Mutex
	queue checkqueue.Queue[checkCaller]
	// starting is true while a worker waits for a core. That worker will start the next one, if work remains.
	starting bool
	busy     int // workers that are verifying
}

type checkCaller struct {
	env *env
	id  uint64
}

// Check implements protocols.Env. Answers come in any order.
func (e *env) Check(id uint64, checks []protocols.SigCheck) {
	h := e.l.h
	e.l.control.add(1)
	for range checks {
		e.auth.Charge(protocols.OpAppVerify, 0)
	}
	h.checks.mu.Lock()
	defer h.checks.mu.Unlock()
	h.checks.queue.Add(checkCaller{e, id}, checks)
	h.startChecker()
}

// startChecker starts a worker if signatures wait for one. The caller holds h.checks.mu.
func (h *Host) startChecker() {
	if c := &h.checks; !c.starting && !c.queue.Empty() {
		c.starting = true
		h.goRun(h.checkBatch)
	}
}

// checkBatch verifies one batch, which it takes only when it has a core. A stopping host sends no answers.
func (h *Host) checkBatch() {
	running := h.pool.Acquire(h.ctx, 1) == nil
	c := &h.checks
	c.mu.Lock()
	batch := c.queue.Take(runtime.GOMAXPROCS(0) - c.busy)
	c.starting, c.busy = false, c.busy+1
	h.startChecker()
	c.mu.Unlock()

	var invalid []int
	if running {
		invalid = edverify.VerifyAll(batch.Checks)
		h.pool.Release(1)
	}

	c.mu.Lock()
	c.busy--
	complete := batch.Finish(invalid)
	c.mu.Unlock()
	for _, job := range complete {
		e := job.Caller.env
		if h.ctx.Err() == nil { // otherwise another worker may have skipped its part of the job
			answer := &protocols.Checked{ID: job.Caller.id, Bad: job.Invalid}
			e.l.push(queueLocal, item{kind: itemLocal, sub: e.sub, from: e.self, fromLane: -1, path: e.path, msg: answer})
		}
		e.l.control.add(-1)
	}
}
