// SPDX-License-Identifier: Apache-2.0

package pbft

// fill has null requests ordered for a learner. It may vote again when its own checkpoint is a window above
// what the others had executed, which would never happen without load. Each STATUS of a learner causes as many
// null requests as the pipeline holds, if nothing else is under way. Their total is bounded, since a liar may
// pretend to be a learner. A null request is ordered like any other and changes no state.
func (o *Orderer) fill(m *Status, l *lifeSeen) {
	if m.Life == 0 || m.Life != l.life || m.Active || m.View != o.view ||
		!o.active || o.recovering || o.learner != nil || !o.isPrimary() || o.pending.Len() > 0 || o.next != o.delivered {
		return
	}
	if l.fillTo == 0 {
		l.fillTo = o.delivered + fillWindows*uint64(o.cfg.Window)
	}
	for range o.cfg.Pipeline {
		if o.next >= l.fillTo || !o.inWindow(o.next+1) {
			return
		}
		o.put(nil)
	}
}

// fillWindows bounds the slots that are filled for one loss of a disk, in windows: a learner waits for one above
// the highest answer that is plausible, which may be two above what f+1 replicas have delivered.
const fillWindows = 4
