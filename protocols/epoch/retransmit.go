// SPDX-License-Identifier: Apache-2.0

package epoch

import "github.com/edgebft/edgebft/protocols"

// hurry has the next tick come soon.
func (x *Replica) hurry() {
	x.own.CancelTimer(x.waiting)
	x.waiting, x.wait = 0, tick
	x.arm()
}

func (x *Replica) arm() {
	if x.waiting == 0 {
		x.waiting = x.own.SetTimer(x.wait, timerTick, 0)
	}
}

// onTick repeats what may have been lost. In quiet times a node asks one of the members now and then whether there is a later epoch: whoever was
// cut off while it was removed would never hear of it.
func (x *Replica) onTick() {
	x.replays = max(x.replays-1, 0)
	x.expirePreparedState()
	if x.quiet++; x.quiet%quietTicks == 0 { // all members that it knows may have left
		x.takeSaved()
	}
	if x.said != nil {
		x.own.Multicast(x.both(), x.said)
	} else if g := x.record.Group().Without(x.env.Self()); len(g) > 0 {
		x.own.Send(g[x.own.Rand().IntN(len(g))], &Ask{Epoch: x.record.Epoch})
	}
	x.wait = min(2*x.wait, slowTick)
	x.arm()
}

// takeSaved follows the links that somebody saved, if they are news.
func (x *Replica) takeSaved() {
	if known := x.known(); len(known) > len(x.links) {
		x.onLinks(x.env.Self(), &Links{Links: known})
	}
}

// meet deals with a node whose message belongs to an epoch that may not be the present one.
func (x *Replica) meet(node protocols.NodeID, epoch uint64) {
	if epoch > x.record.Epoch {
		x.ask(node)
	} else {
		x.bring(node, epoch)
	}
}

// bring sends somebody who is behind the links that it lacks.
func (x *Replica) bring(to protocols.NodeID, epoch uint64) {
	if list := x.from(epoch); len(list) > 0 && x.mayTell(to, list[len(list)-1].Record.Epoch) {
		x.budget.Send(to, &Links{Links: list}, x.record.Epoch, epoch/maxLinks)
	}
}

// ask asks somebody who is ahead for the links.
func (x *Replica) ask(whom protocols.NodeID) {
	if x.mayTell(whom, 0) {
		x.own.Send(whom, &Ask{Epoch: x.record.Epoch})
	}
}

// telling is when a node was told something last, and of which epoch.
type telling struct {
	at    protocols.Time
	epoch uint64
}

// mayTell reports whether a node is told of an epoch now, or asked for one (0). It bounds what a flood of old messages can cost.
func (x *Replica) mayTell(to protocols.NodeID, epoch uint64) bool {
	now := x.env.Now()
	last, ok := x.told[to]
	if ok && epoch <= last.epoch && now.Sub(last.at) < tick/4 {
		return false
	}
	if len(x.told) >= maxTold {
		clear(x.told)
	}
	x.told[to] = telling{now, max(epoch, last.epoch)}
	return true
}
