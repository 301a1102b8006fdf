// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// crashDetector detects a crashed replica by pinging, in about half the client timeout (which must allow for a
// request's whole path). It runs only when a client probes a fast instance that makes no progress.
type crashDetector struct {
	active   bool
	pingedAt protocols.Time
	timeout  time.Duration
	// quorumReplied is set if n-f replicas replied within half the timeout. Otherwise the network is considered slow.
	quorumReplied bool
	// probes lists the requests that clients named in a PROBE during the detection. If the instance stops, those clients
	// are redirected without having to ask again.
	probes []protocols.RequestKey
}

const timerDetector uint32 = 0x4108

// detectCrash pings all replicas. waited is the client's wait so far, which reflects its usual latency.
func (x *Replica) detectCrash(probed protocols.RequestKey, waited time.Duration) {
	if !x.adaptive() || x.Stopped() || x.current.number == 0 || x.inBackup() {
		return
	}
	d := &x.detector
	if !d.active {
		*d = crashDetector{
			active: true, pingedAt: x.env.Now(),
			timeout: max(2*x.opt.delta, min(waited, maxTimeoutFactor*x.opt.maxClientTimeout)),
		}
		x.env.Multicast(x.cfg.Replicas, &ping{})
		x.env.SetTimer(d.timeout/2, timerDetector, x.current.number)
	}
	if len(d.probes) < maxTrackedClients {
		d.probes = append(d.probes, probed)
	}
}

// probedRequestsAreOver reports whether all probing clients have since sent their next request. The probed requests
// have then committed, so a silent peer need not have crashed: its pong may be queued behind the bundles of a portal on
// the same machine. A client whose next request stalls too starts another detection.
func (x *Replica) probedRequestsAreOver() bool {
	isCurrent := func(k protocols.RequestKey) bool { return x.current.lastExecuted[k.Client].timestamp <= k.Timestamp }
	return len(x.detector.probes) < maxTrackedClients && !slices.ContainsFunc(x.detector.probes, isCurrent)
}

// onDetectorTimer runs halfway through the detection timeout and again at its end. It stops the instance if, both
// times, between 1 and f replicas have been silent since the first ping.
func (x *Replica) onDetectorTimer(instance uint64) {
	d, silent := &x.detector, 0
	for id, at := range x.lastReceivedAt {
		if protocols.NodeID(id) != x.env.Self() && at < d.pingedAt {
			silent++
		}
	}
	switch {
	case instance != x.current.number || silent == 0 || silent > x.cfg.F || x.probedRequestsAreOver():
		*d = crashDetector{}
	case !d.quorumReplied:
		d.quorumReplied = true
		x.env.Multicast(x.cfg.Replicas, &ping{})
		x.env.SetTimer(d.timeout/2, timerDetector, instance)
	default:
		d.active = false
		x.Stop(Panicked)
	}
}
