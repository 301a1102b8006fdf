// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// silence is what a replica knows of replicas that send nothing. Half of all groups and more have a given
// member: if each of them had to be tried until its time is over, one crashed replica could keep a large
// cluster from work for a long time.
//
// Any active replica may end its view, so safety does not depend on which replicas are taken for absent.
// Progress does: a group of correct replicas that hear each other in time must not be skipped for ever. A
// replica that leaves a view tells everybody, and so does each correct replica that hears of it, within 2Δ;
// and it sends VC-FINAL, whatever faulty ones do. Once the network is in time, no such replica is taken for absent by
// another one. What was believed before is forgotten when all groups have had their turn, and the next
// turn allows twice the time. If more than t seem to be absent, the network is slow: then nothing is passed by.
type silence struct {
	spoken []uint64 // by replica: the latest view that it has spoken of
	since  uint64   // replicas that have not spoken of this view or a later one are silent; 0 is none
	// idle are the latest views that could not begin for want of a replica's VC-FINAL, though it was heard; 0 is
	// none.
	idle []uint64
	// until is for how long that counts: for views that follow each other within 2Δ. Later on an absent replica may
	// be back, and would have had no reason to speak.
	until protocols.Time
}

func newSilence(n int) silence { return silence{spoken: make([]uint64, n), idle: make([]uint64, n)} }

// speaks notes that a replica knows of a view.
func (l *silence) speaks(who protocols.NodeID, view uint64) {
	if who.IsReplica() && int(who) < len(l.spoken) {
		l.spoken[who] = max(l.spoken[who], view)
	}
}

// enters begins a view.
func (l *silence) enters(now protocols.Time, delta time.Duration) {
	if now > l.until {
		l.since = 0
		clear(l.idle)
	}
	l.until = now.Add(2 * delta)
}

// absent reports whether a view of a period of so many groups would wait for a replica in vain.
func (l *silence) absent(who protocols.NodeID, view, period uint64) bool {
	return l.spoken[who] < l.since && view-l.since < period || l.idle[who] > 0 && view-l.idle[who] < period
}

// onSilenceTime ends the time in which everybody should have spoken of the present view, unless that has grown.
func (x *Replica) onSilenceTime() {
	if left := x.silenceTimeout() - x.env.Now().Sub(x.enteredAt); left > 0 {
		x.env.SetTimer(left, timerSilence, x.view)
		return
	}
	x.silence.since, x.silence.until = x.view, x.env.Now().Add(2*x.opt.delta)
	x.avoid()
}

// waited notes whose VC-FINAL the present view has waited for in vain.
func (x *Replica) waited() {
	if c := x.change; c != nil && c.final != nil && x.phase == changing {
		x.silence.until = x.env.Now().Add(2 * x.opt.delta)
		for i, f := range c.finals {
			if f == nil {
				x.silence.idle[x.group.Members[i]] = x.view
			}
		}
	}
}

// avoid ends a view that cannot begin because an active replica is absent. Others may rely on it that n-t
// replicas have been in a view before it ends; see lost.
func (x *Replica) avoid() {
	if x.phase != changing || !x.active() || !x.crowded() {
		return
	}
	absent := func(r protocols.NodeID) bool {
		return x.silence.absent(r, x.view, x.groups.Period()) || x.unresponsive(r)
	}
	if x.lacksMember(absent) {
		x.suspect("an active replica is absent", protocols.Nobody)
	}
}

// lacksMember reports whether another active replica is absent. If more than t replicas are, the network is the cause.
func (x *Replica) lacksMember(absent func(protocols.NodeID) bool) bool {
	count, member := 0, false
	for _, r := range x.cfg.Replicas {
		if r != x.env.Self() && absent(r) {
			count, member = count+1, member || x.group.Has(r)
		}
	}
	return member && count <= x.cfg.F
}
