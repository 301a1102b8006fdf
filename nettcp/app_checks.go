// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"runtime"
	"sync"

	"github.com/edgebft/edgebft/internal/base/edverify"
	"github.com/edgebft/edgebft/nettcp/internal/checkqueue"
	"github.com/edgebft/edgebft/protocols"
)

// signatureChecks queues the application signatures that the host's nodes have submitted for verification with
// Env.Check.
type signatureChecks struct {
	mu    sync.Mutex
	queue checkqueue.Queue[verificationRequester]
	// workerStarting is true while a new worker waits for a free core. No other worker is started meanwhile. Once the
	// waiting worker has a core, it starts the next worker if signatures remain in the queue.
	workerStarting bool
	busyWorkers    int // number of workers that are verifying a batch
}

type verificationRequester struct {
	env     *env
	checkID uint64
}

// Check implements protocols.Env. The results of several calls may arrive in any order.
func (e *env) Check(id uint64, checks []protocols.SigCheck) {
	h := e.lane.h
	e.lane.controller.trackWork(1)
	for range checks {
		e.auth.Charge(protocols.OpAppVerify, 0)
	}
	h.signatureChecks.mu.Lock()
	defer h.signatureChecks.mu.Unlock()
	h.signatureChecks.queue.Add(verificationRequester{e, id}, checks)
	h.startSignatureWorker()
}

// startSignatureWorker starts a verification worker if signatures are queued and no other worker is starting. The
// caller holds h.signatureChecks.mu.
func (h *Host) startSignatureWorker() {
	if c := &h.signatureChecks; !c.workerStarting && !c.queue.Empty() {
		c.workerStarting = true
		h.spawn(h.verifySignatureBatch)
	}
}

// verifySignatureBatch waits for a free core, then takes one batch of signatures from the queue and verifies it. It
// delivers the results to the requesting nodes, unless the host is stopping.
func (h *Host) verifySignatureBatch() {
	running := h.verifierSlots.Acquire(h.ctx, 1) == nil
	c := &h.signatureChecks
	c.mu.Lock()
	batch := c.queue.Take(runtime.GOMAXPROCS(0) - c.busyWorkers)
	c.workerStarting, c.busyWorkers = false, c.busyWorkers+1
	h.startSignatureWorker()
	c.mu.Unlock()

	var invalid []int
	if running {
		invalid = edverify.VerifyAll(batch.Checks)
		h.verifierSlots.Release(1)
	}

	c.mu.Lock()
	c.busyWorkers--
	complete := batch.Finish(invalid)
	c.mu.Unlock()
	for _, job := range complete {
		e := job.Caller.env
		if h.ctx.Err() == nil { // during shutdown, workers skip verification, so the result may be wrong
			answer := &protocols.Checked{ID: job.Caller.checkID, Bad: job.Invalid}
			e.lane.push(queueLocal, item{
				kind: itemLocal, nodeIndex: e.nodeIndex, from: e.self, fromLane: -1, path: e.path, msg: answer,
			})
		}
		e.lane.controller.trackWork(-1)
	}
}
