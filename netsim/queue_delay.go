// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// queueDelayResolution is the resolution of QueueDelay.
const queueDelayResolution = int64(time.Millisecond)

// uplinkEstimator estimates which messages of a process still wait for the NIC. All modes must give the same trace, but
// they update the NIC at different moments, so the estimate uses only the process's steps and the link rate. It ignores
// waits for the disk, other processes on the host, and link faults.
type uplinkEstimator struct {
	idleAt int64 // when everything sent so far has left
	// queued holds the waiting messages, oldest first. They are merged into at most one entry per queueDelayResolution
	// of backlog.
	queued []uplinkEntry
}

// uplinkEntry represents consecutive messages that occupy the link from txStart to txEnd. The oldest was sent at
// sentAt.
type uplinkEntry struct{ sentAt, txStart, txEnd int64 }

// add records a message that occupies the link for txTime. limit is the NIC's maximum backlog in ns.
func (u *uplinkEstimator) add(now, txTime, limit int64) {
	if u.idleAt-now > limit { // the NIC's queue is full, so the message is dropped
		return
	}
	begins := max(u.idleAt, now)
	u.idleAt = saturatingAdd(begins, txTime)
	if u.idleAt-now < queueDelayResolution {
		return
	}
	u.prune(now)
	if n := len(u.queued); n > 0 && u.idleAt-u.queued[n-1].txStart < queueDelayResolution {
		u.queued[n-1].txEnd = u.idleAt
		return
	}
	u.queued = append(u.queued, uplinkEntry{now, begins, u.idleAt})
}

func (u *uplinkEstimator) prune(now int64) {
	for len(u.queued) > 0 && u.queued[0].txEnd <= now {
		u.queued = u.queued[1:]
	}
}

// QueueDelay implements protocols.QueueEnv. Without TCP, a host has one queue for all peers.
func (e *env) QueueDelay(to protocols.NodeID) time.Duration {
	if e.sim.cfg.Transport == TCP {
		return e.sim.tcpQueueDelay(e.lane.proc, to)
	}
	u, now := &e.lane.proc.uplink, e.sim.current.start
	u.prune(now)
	if len(u.queued) == 0 {
		return 0
	}
	return time.Duration(max(now-u.queued[0].sentAt, 1))
}
