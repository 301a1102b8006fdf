// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"time"

	"github.com/edgebft/edgebft/internal/consensus/vouch"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// awaitedSlot is a slot whose delivery a follower's challenge waits for; see decision 30 in doc.go.
type awaitedSlot struct {
	view, seq uint64
	since     protocols.Time
	timer     protocols.TimerID // 0 if no slot is awaited
	overdue   bool
	reporters smr.Bitset // the replicas whose STATUS has arrived since the slot became overdue
}

// timeoutsUntilOverdue exceeds 1 so that the progress timer handles a primary that has merely stopped.
const timeoutsUntilOverdue = 2

// onChallenge starts to await a slot, unless one is awaited already. It considers all slots in use, because a slot that
// only one correct replica has prepared is in use at all of them.
func (o *Orderer) onChallenge() {
	last := o.normal.highestSlotInUse
	if !o.active || last <= o.deliveredSlot || o.awaited.timer != 0 && o.stillAwaitsSlot() {
		return
	}
	seq := o.deliveredSlot + 1
	if pipeline := uint64(o.cfg.Pipeline); last > o.viewChange.lastChosenSlot && last-seq > pipeline {
		seq = last - pipeline // a correct primary delivered this slot before it proposed the last one
	}
	o.cancelTimer(&o.awaited.timer)
	o.awaited = awaitedSlot{view: o.view, seq: seq, since: o.env.Now()}
	o.awaited.timer = o.env.SetTimer(timeoutsUntilOverdue*o.awaitedSlotTimeout(), timerAwaitedSlot, 0)
}

func (o *Orderer) stillAwaitsSlot() bool {
	return o.awaited.view == o.view && o.awaited.seq > o.deliveredSlot && o.learner == nil && !o.catchUp.awaitingState
}

// onAwaitedSlotTimeout suspects the primary if a quorum lacks the overdue slot.
func (o *Orderer) onAwaitedSlotTimeout() {
	a := &o.awaited
	a.timer = 0
	if !o.stillAwaitsSlot() {
		return
	}
	// The timeout may have grown since the timer was set.
	if left := timeoutsUntilOverdue*o.awaitedSlotTimeout() - o.env.Now().Sub(a.since); left > 0 {
		a.timer = o.env.SetTimer(left, timerAwaitedSlot, 0)
		return
	}
	a.overdue, a.timer = true, o.env.SetTimer(o.awaitedSlotTimeout(), timerAwaitedSlot, 0)
	o.sendStatus()
	lacking := 0
	for i := range o.cfg.N {
		if i == int(o.cfg.Self) || a.reporters.Has(i) && o.peers.latestStatus[i].Delivered < a.seq {
			lacking++
		}
	}
	if lacking < o.quorum {
		return
	}
	o.env.Emit(protocols.Event{
		Kind: protocols.EventSuspect, View: o.view, Seq: a.seq, Peer: o.Primary(), Note: vouch.NoteOverdue,
	})
	if !o.cfg.ExternalTrigger {
		o.startViewChange(o.view + 1)
	}
}

// awaitedSlotTimeout returns the progress timeout. A shell that triggers view changes does not tune that timeout and
// adds its own, so the orderer then allows only for retransmissions.
func (o *Orderer) awaitedSlotTimeout() time.Duration {
	if o.cfg.ExternalTrigger {
		return o.maxResendPeriod()
	}
	return o.ProgressTimeout()
}
