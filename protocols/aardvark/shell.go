// SPDX-License-Identifier: Apache-2.0

package aardvark

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// shell intercepts PBFT's calls to the replica, and reports proposals and decisions to the monitors.
type shell struct {
	smr.Shell
	o *Orderer
}

// Ready implements smr.Shell: a backup votes for signed requests only.
func (s shell) Ready(r *protocols.Request, sealed bool) bool {
	return r.Signed && s.Shell.Ready(r, sealed)
}

// Accepted implements smr.Shell.
func (s shell) Accepted(slot uint64, digest protocols.Digest, batch []protocols.Request) {
	s.o.beat()
	s.o.accepted = max(s.o.accepted, slot)
	s.Shell.Accepted(slot, digest, batch)
}

// Deliver implements smr.Shell.
func (s shell) Deliver(slot, view uint64, digest protocols.Digest, batch []protocols.Request) {
	o, now := s.o, s.o.env.Now()
	o.beat()
	o.delivered = slot
	clear(o.fresh)
	ahead := 0
	for i := range batch {
		k := batch[i].Key()
		if !s.Done(k) && !o.fresh[k] {
			o.fresh[k] = true
			ahead = max(ahead, o.fairness.ordered(k, now))
		}
		o.waiting.Remove(k)
	}
	s.Shell.Deliver(slot, view, digest, batch)
	if !o.monitoring() {
		return
	}
	if o.throughput.decided(now, slot, len(o.fresh)) {
		o.complain(NoteSlow)
	}
	if ahead > o.overtake {
		o.fairness = fairnessMonitor{} // the request will be forwarded again
		o.complain(NoteUnfair)
	}
}

// beat records a heartbeat of the primary. A pause counts only while a request is pending.
func (o *Orderer) beat() {
	if o.waiting.Len() > 0 && o.monitoringAsBackup() {
		o.heart.beat(o.env.Now())
	}
}
