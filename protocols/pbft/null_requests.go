// SPDX-License-Identifier: Apache-2.0

package pbft

// proposeNullRequests advances the sequence numbers for a learner. A learner may vote again only when its stable
// checkpoint is a window above the last executed slot, which an idle cluster would never reach. An idle primary
// therefore answers each STATUS of a learner with one pipeline of null requests. Their total is bounded, because a
// Byzantine replica can pose as a learner. A null request is ordered like any other request and changes no state.
func (o *Orderer) proposeNullRequests(m *Status, l *peerDiskLoss) {
	if m.Life == 0 || m.Life != l.incarnation || m.Active || m.View != o.view ||
		!o.active || o.storage.replaying || o.learner != nil || !o.isPrimary() || o.normal.pending.Len() > 0 ||
		o.normal.lastAssignedSlot != o.deliveredSlot {
		return
	}
	if l.maxSlotForNullRequests == 0 {
		l.maxSlotForNullRequests = o.deliveredSlot + maxWindowsOfNullRequests*uint64(o.cfg.Window)
	}
	for range o.cfg.Pipeline {
		if o.normal.lastAssignedSlot >= l.maxSlotForNullRequests || !o.inWindow(o.normal.lastAssignedSlot+1) {
			return
		}
		o.sendPrePrepare(nil)
	}
}

// maxWindowsOfNullRequests limits the null requests that are ordered to help a replica rejoin after one disk loss, in
// windows. That replica may need three windows: it accepts REPLY-STABLEs up to two windows above the slot that f+1
// replicas have delivered, and then waits for one more window.
const maxWindowsOfNullRequests = 4
