// SPDX-License-Identifier: Apache-2.0

package xpaxos

import "github.com/edgebft/edgebft/protocols"

// vouchState is the polling of a passive replica that owes a reader a VOUCH.
type vouchState struct {
	timer protocols.TimerID
	until protocols.Time
}

// vouchBarrier is smr.Speculation.Barrier. An active replica executes every request before its client accepts it, so it
// vouches at once. A passive replica completes the quorum while an active one is faulty. That one may have withheld the
// lazy replication, so the passive replica first polls the whole group for 2Δ.
func (x *Replica) vouchBarrier() func() bool {
	if x.active() && x.phase == running {
		slot := x.log.lastCommitted
		return func() bool { return x.log.lastExecuted >= slot }
	}
	until, slot := x.env.Now().Add(2*x.opt.delta), x.checkpoints.highestProof.Seq
	x.vouching.until = until
	if x.vouching.timer == 0 {
		x.onVouchTimeout()
	}
	return func() bool { return x.env.Now() >= until && x.log.lastExecuted >= slot && !x.diskLoss.recovering() }
}

func (x *Replica) onVouchTimeout() {
	x.vouching.timer = 0
	if x.env.Now() >= x.vouching.until {
		return
	}
	x.vouching.timer = x.env.SetTimer(x.opt.delta, timerVouch, 0)
	if !x.active() { // an active replica gets the entries from its view change
		x.multicast(x.group.Members, x.status())
	}
}
