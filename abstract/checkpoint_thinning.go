// SPDX-License-Identifier: Apache-2.0

package abstract

import "slices"

// announcementsInFlight is the number of unstable checkpoints that replica 0 announces with the option edge.
const announcementsInFlight = 4

// thinsCheckpoints reports whether only the checkpoints that replica 0 selects are announced; see doc.go.
func (x *Replica) thinsCheckpoints() bool {
	return x.opt.edge && !x.inBackup() && x.kindOf(x.current.number).Queues
}

// shouldAnnounce reports whether the checkpoint that this replica has just taken gets a CHECKPOINT.
func (x *Replica) shouldAnnounce(position uint64) bool {
	c := &x.checkpoints
	switch {
	case !x.thinsCheckpoints():
		return true
	case x.env.Self() == 0:
		return announcementsInFlight*(position-c.announcedPosition) >= position-x.Stable()
	default:
		return slices.ContainsFunc(c.peers[0].futureCheckpoints, func(m Mark) bool { return m.Position == position })
	}
}

// announceLate announces a checkpoint that replica 0 selected after this replica had taken it.
func (x *Replica) announceLate(position uint64) {
	if !x.thinsCheckpoints() || position <= x.checkpoints.announcedPosition {
		return
	}
	if own := x.history.checkpointAt(position); own != nil {
		x.announceCheckpoint(own.Mark)
	}
}

// announceNewest makes replica 0 announce its newest checkpoint once no announcement is in flight. The last checkpoints
// of a burst would otherwise stay unstable until more requests arrive.
func (x *Replica) announceNewest() {
	if x.env.Self() == 0 && !x.wal.replaying && x.Stable() >= x.checkpoints.announcedPosition {
		x.announceLate(x.history.checkpoints[len(x.history.checkpoints)-1].Position)
	}
}
