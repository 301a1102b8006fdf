// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"time"

	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/protocols"
)

// loadStats measures a replica's load, so that it can distinguish a busy instance from a stalled one. A request is
// stale if it arrives after its instance has stopped. These measurements affect only timing, not safety.
type loadStats struct {
	progress        probe.Progress
	handledRequests uint64 // executed requests, plus stale requests that a Backup ordered
	// staleBytes is the total size of recent stale requests. It is halved when a Backup starts, and reset by a stable
	// checkpoint in a fast instance.
	staleBytes  int
	lastStaleAt protocols.Time
}

// requestBytesCostingOnePanic is the amount of operation data that takes as long to handle as one PANIC.
const requestBytesCostingOnePanic = 200

// panicsHandledPerDelta is the number of PANICs that a replica is assumed to handle within the expected one-way delay
// (option delta). With a delta of 100 ms, it allows 200 µs for each.
const panicsHandledPerDelta = 500

// recordStale records a request that arrived after its instance had stopped.
func (l *loadStats) recordStale(r *protocols.Request, now protocols.Time) {
	l.staleBytes, l.lastStaleAt = l.staleBytes+len(r.Op), now
}

// staleRequestDelay estimates how long the replica or its link is occupied by requests for instances that have stopped.
func (l *loadStats) staleRequestDelay(delta time.Duration) time.Duration {
	return time.Duration(min(l.staleBytes/requestBytesCostingOnePanic, maxTrackedClients/2)) *
		delta / panicsHandledPerDelta
}

// remainingStaleRequestDelay is staleRequestDelay minus the time since the last stale request arrived.
func (x *Replica) remainingStaleRequestDelay() time.Duration {
	return x.load.staleRequestDelay(x.opt.delta) - x.env.Now().Sub(x.load.lastStaleAt)
}

// staleTrafficDelay estimates how long PANICs and requests for earlier instances occupy the replica or its link.
func (x *Replica) staleTrafficDelay() time.Duration {
	return max(time.Duration(len(x.panics.byClient))*x.opt.delta/panicsHandledPerDelta,
		x.load.staleRequestDelay(x.opt.delta))
}
