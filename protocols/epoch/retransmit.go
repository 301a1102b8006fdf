// SPDX-License-Identifier: Apache-2.0

package epoch

import "github.com/edgebft/edgebft/protocols"

// resetTickBackoff resets the retransmission backoff.
func (x *Replica) resetTickBackoff() {
	x.ownEnv.CancelTimer(x.tickTimer)
	x.tickTimer, x.tickInterval = 0, minTickInterval
	x.armTickTimer()
}

func (x *Replica) armTickTimer() {
	if x.tickTimer == 0 {
		x.tickTimer = x.ownEnv.SetTimer(x.tickInterval, timerTick, 0)
	}
}

// onTick retransmits HANDOVER if the epoch has ended. Otherwise it polls a random member for a later epoch. Without
// polling, a node that was removed during a partition would never learn of its removal.
func (x *Replica) onTick() {
	x.replayTicksLeft = max(x.replayTicksLeft-1, 0)
	x.expirePreparedState()
	// Periodically reload the saved epoch changes. Polling alone fails if all members known to this node have left.
	x.tickCount++
	if x.tickCount%ticksPerLinkReload == 0 {
		x.loadSavedLinks()
	}
	if x.ownHandover != nil {
		x.ownEnv.Multicast(x.oldAndNewMembers(), x.ownHandover)
	} else if g := x.record.Group().Without(x.env.Self()); len(g) > 0 {
		x.ownEnv.Send(g[x.ownEnv.Rand().IntN(len(g))], &Ask{Epoch: x.record.Epoch})
	}
	x.tickInterval = min(2*x.tickInterval, maxTickInterval)
	x.armTickTimer()
}

// loadSavedLinks loads the saved proofs of epoch changes (Options.Known), and switches epochs if they prove a later
// epoch.
func (x *Replica) loadSavedLinks() {
	if known := x.savedLinks(); len(known) > len(x.links) {
		x.onLinks(x.env.Self(), &Links{Links: known})
	}
}

// syncEpoch reacts to a node that is in another epoch. If that node is ahead, this replica requests the proofs of the
// missed epoch changes. If that node is behind, this replica sends it the proofs.
func (x *Replica) syncEpoch(node protocols.NodeID, epoch uint64) {
	if epoch > x.record.Epoch {
		x.requestLinks(node)
	} else {
		x.sendLinks(node, epoch)
	}
}

// sendLinks sends a lagging node the links that it lacks.
func (x *Replica) sendLinks(to protocols.NodeID, epoch uint64) {
	if list := x.linksFrom(epoch); len(list) > 0 && x.allowContact(to, list[len(list)-1].Record.Epoch) {
		x.linksBudget.Send(to, &Links{Links: list}, x.record.Epoch, epoch/maxLinksPerMessage)
	}
}

// requestLinks sends ASK to a node that is in a later epoch.
func (x *Replica) requestLinks(peer protocols.NodeID) {
	if x.allowContact(peer, 0) {
		x.ownEnv.Send(peer, &Ask{Epoch: x.record.Epoch})
	}
}

// contact holds the time of this replica's last LINKS or ASK to a node, and the highest epoch whose proof was sent to
// that node.
type contact struct {
	at    protocols.Time
	epoch uint64
}

// allowContact rate-limits LINKS and ASK per receiver, which bounds the cost of a flood of stale messages. It reports
// whether such a message may be sent now. The parameter epoch is the epoch to which the links lead, or 0 for ASK.
func (x *Replica) allowContact(to protocols.NodeID, epoch uint64) bool {
	now := x.env.Now()
	last, ok := x.lastContact[to]
	if ok && epoch <= last.epoch && now.Sub(last.at) < minTickInterval/4 {
		return false
	}
	if len(x.lastContact) >= maxContacts {
		clear(x.lastContact)
	}
	x.lastContact[to] = contact{now, max(epoch, last.epoch)}
	return true
}
