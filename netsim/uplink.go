// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// uplinkGrain is the resolution of QueueDelay.
const uplinkGrain = int64(time.Millisecond)

// uplink estimates which messages of a process still wait for the NIC. It depends on the steps of that process and the
// link rate only, and not on the NIC itself, which the modes of the simulator advance at different moments: all modes
// have to give one trace. So it leaves out waits for the disk, other processes on the host, and link faults.
type uplink struct {
	idle   int64         // when everything sent so far has left
	queued []uplinkEntry // oldest first; one per uplinkGrain of the NIC's queue at most
}

// uplinkEntry stands for messages that were sent from a time on and have left by another.
type uplinkEntry struct{ sent, begins, left int64 }

// add notes a message that occupies the link for so long. limit is the length of the NIC's queue.
func (u *uplink) add(now, takes, limit int64) {
	if u.idle-now > limit { // the NIC drops it
		return
	}
	begins := max(u.idle, now)
	u.idle = later(begins, takes)
	if u.idle-now < uplinkGrain {
		return
	}
	u.prune(now)
	if n := len(u.queued); n > 0 && u.idle-u.queued[n-1].begins < uplinkGrain {
		u.queued[n-1].left = u.idle
		return
	}
	u.queued = append(u.queued, uplinkEntry{now, begins, u.idle})
}

func (u *uplink) prune(now int64) {
	for len(u.queued) > 0 && u.queued[0].left <= now {
		u.queued = u.queued[1:]
	}
}

// QueueDelay implements protocols.QueueEnv. Without TCP, a host has one queue for all peers.
func (e *env) QueueDelay(to protocols.NodeID) time.Duration {
	if e.s.cfg.Transport == TCP {
		return e.s.portDelay(e.l.proc, to)
	}
	u, now := &e.l.proc.uplink, e.s.cur.start
	if u.prune(now); len(u.queued) == 0 {
		return 0
	}
	return time.Duration(max(now-u.queued[0].sent, 1))
}
