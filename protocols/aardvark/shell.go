// SPDX-License-Identifier: Apache-2.0

package aardvark

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// monitoringShell intercepts PBFT's calls to the replica, and reports proposals and decisions to the monitors.
type monitoringShell struct {
	smr.Shell
	o *Orderer
}

// Ready implements smr.Shell: a backup votes for signed requests only.
func (s monitoringShell) Ready(r *protocols.Request, sealed bool) bool {
	return r.Signed && s.Shell.Ready(r, sealed)
}

// Accepted implements smr.Shell.
func (s monitoringShell) Accepted(slot uint64, digest protocols.Digest, batch []protocols.Request) {
	s.o.recordHeartbeat()
	s.o.acceptedSlot = max(s.o.acceptedSlot, slot)
	s.Shell.Accepted(slot, digest, batch)
}

// Deliver implements smr.Shell.
func (s monitoringShell) Deliver(slot, view uint64, digest protocols.Digest, batch []protocols.Request) {
	o, now := s.o, s.o.env.Now()
	o.recordHeartbeat()
	o.deliveredSlot = slot
	clear(o.newRequests)
	ahead := 0
	for i := range batch {
		k := batch[i].Key()
		if !s.Done(k) && !o.newRequests[k] {
			o.newRequests[k] = true
			ahead = max(ahead, o.fairness.recordOrdered(k, now))
		}
		o.waitingRequests.Remove(k)
	}
	s.Shell.Deliver(slot, view, digest, batch)
	if !o.isMonitoring() {
		return
	}
	if o.throughput.recordDecision(now, slot, len(o.newRequests)) {
		o.complain(NoteSlow)
	}
	if ahead > o.maxOvertakes {
		o.fairness = fairnessMonitor{} // start over, so that the ignored request is forwarded again
		o.complain(NoteUnfair)
	}
}

// recordHeartbeat records a heartbeat of the primary. It does nothing while no request is pending, because a gap
// between the heartbeats of an idle primary must not count towards the timeout.
func (o *Orderer) recordHeartbeat() {
	if o.waitingRequests.Len() > 0 && o.isMonitoringAsBackup() {
		o.heartbeat.recordBeat(o.env.Now())
	}
}
