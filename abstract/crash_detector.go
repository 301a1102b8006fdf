// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// detector finds a crashed replica in about half of a client's timeout, which allows for the whole path of a request.
// It runs only when a client probes a fast instance that makes no progress.
type detector struct {
	active bool
	pinged protocols.Time
	wait   time.Duration
	// quorum is set if n-f replicas replied in the first half of the wait. Otherwise the network is slow.
	quorum bool
	// clients have probed meanwhile. If the instance stops, they are redirected without asking again.
	clients protocols.Group
}

const timerDetector uint32 = 0x4108

// detectCrash pings all replicas. waited is the client's wait so far, which reflects its usual latency.
func (x *Replica) detectCrash(client protocols.NodeID, waited time.Duration) {
	if !x.adaptive() || x.Stopped() || x.number == 0 || x.kindOf(x.number).Final {
		return
	}
	d := &x.detector
	if !d.active {
		*d = detector{active: true, pinged: x.env.Now(), wait: max(2*x.opt.delta, min(waited, maxStretch*x.opt.clientMost))}
		x.env.Multicast(x.cfg.Replicas, &ping{})
		x.env.SetTimer(d.wait/2, timerDetector, x.number)
	}
	if len(d.clients) < crowdMax {
		d.clients = append(d.clients, client)
	}
}

// onDetectorTime stops the instance if at most f replicas were silent halfway through the wait, and one still is.
func (x *Replica) onDetectorTime(instance uint64) {
	d, silent := &x.detector, 0
	for id, at := range x.heard {
		if protocols.NodeID(id) != x.env.Self() && at < d.pinged {
			silent++
		}
	}
	switch {
	case instance != x.number || silent == 0 || silent > x.cfg.F:
		*d = detector{}
	case !d.quorum:
		d.quorum = true
		x.env.Multicast(x.cfg.Replicas, &ping{})
		x.env.SetTimer(d.wait/2, timerDetector, instance)
	default:
		d.active = false
		x.Stop(Panicked)
	}
}
