// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"time"

	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/protocols"
)

// lobby is the admission control of a switch: the clients of earlier instances that this replica has not yet told of
// the current one, oldest first. A request names its instance, so every request that is in flight when an instance ends
// is wasted. If more clients were let in than a Backup serves, most of its order would be such requests.
type lobby struct {
	order   protocols.Group
	members map[protocols.NodeID]struct{}

	group    int            // clients that the next admission lets in; doubles with each
	free     int            // places that the last admission left unused
	admitted protocols.Time // of the last admission
	timer    protocols.TimerID
	ticks    int    // since clients were last admitted
	work     uint64 // Replica.work at the last tick
	best     uint64 // the most work in one of these ticks
}

const (
	// minAdmitted and maxAdmitted bound the clients that are told of an instance at once. The first is enough to show
	// contention; the second is half of the default quota's cap.
	minAdmitted, maxAdmitted = 32, 1024
	// maxLobbyTicks bounds the time between two admissions.
	maxLobbyTicks = 16

	timerLobby uint32 = 0x4105
)

func (l *lobby) has(client protocols.NodeID) bool {
	_, ok := l.members[client]
	return ok
}

// join adds a client, and reports whether there is room for it.
func (l *lobby) join(client protocols.NodeID) bool {
	if l.has(client) {
		return true
	}
	if len(l.order) >= crowdMax {
		return false
	}
	if l.members == nil {
		l.members = make(map[protocols.NodeID]struct{})
	}
	l.order, l.members[client] = append(l.order, client), struct{}{}
	return true
}

// redirect tells a client of an earlier instance of the current one: after the clients that already wait for that, and
// not while others carry the history of the current one to its successor.
func (x *Replica) redirect(client protocols.NodeID) {
	l := &x.lobby
	if len(l.order) == 0 && l.free <= 0 && x.env.Now().Sub(l.admitted) >= 2*x.opt.resend {
		x.admit() // clients that arrive one by one need not wait for a group
	}
	open := len(l.order) == 0 && !x.switching() && (l.free > 0 || x.stopped || x.kindOf(x.number).Final)
	if x.adaptive() && x.switching() && !l.has(client) && len(l.order) < crowdMax {
		x.env.Send(client, &standBy{x.number})
	}
	if open || !l.join(client) {
		l.free--
		x.invite(protocols.Group{client})
	} else if l.timer == 0 {
		x.armLobby()
	}
}

// invite tells clients of the current instance. A Backup's new primary also names itself, because the clients would
// otherwise try the old one first.
func (x *Replica) invite(clients protocols.Group) {
	if x.adaptive() && x.kindOf(x.number).Final && x.commander.Leads() {
		x.env.Multicast(clients, &probe.Busy{Leads: true})
	}
	x.env.Multicast(clients, &Here{Instance: x.number})
}

// switching reports whether the current instance has just stopped, and a client has got its history.
func (x *Replica) switching() bool {
	if x.adaptive() {
		return x.lastStopped() != nil
	}
	if !x.stopped || len(x.former) == 0 {
		return false
	}
	c := x.former[len(x.former)-1].crowd
	return len(c.told) > 0 && x.env.Now().Sub(c.raised) < c.wait
}

// dissolve is called when an instance has begun or stopped. It moves the clients that wait for the history of an
// earlier instance to the lobby, and admits the first ones if the current instance can serve them.
func (x *Replica) dissolve() {
	for i := range x.former {
		if f := &x.former[i]; f.Instance < x.number {
			for _, client := range f.crowd.take(crowdMax) {
				x.lobby.join(client) // a client that finds no room asks again
			}
		}
	}
	switch kind := x.kindOf(x.number); {
	case kind.Final && x.adaptive():
		x.lobby.group = crowdMax
	case kind.Final && x.quota != nil:
		x.lobby.group = int(min(x.quota(), maxAdmitted))
	case kind.Queues: // enough for a checkpoint, which admits the next ones
		x.lobby.group = int(min(x.opt.interval, maxAdmitted))
	default:
		x.lobby.group = minAdmitted
	}
	if x.stopped || x.overcrowded() {
		x.armLobby()
	} else {
		x.admit()
	}
}

// overcrowded reports whether the current instance tolerates no contention, and more clients wait than any instance
// admits at once, or the Backup has just seen contention. Trying it would only produce a long abort history.
func (x *Replica) overcrowded() bool {
	kind := x.kindOf(x.number)
	contended := x.env.Now().Sub(x.readiness.contended) < x.votePeriod() && !x.kindOf(x.number+1).Final
	return !kind.Final && !kind.Queues && (len(x.lobby.order) > maxAdmitted || contended)
}

// admit tells the oldest clients of the lobby of the current instance.
func (x *Replica) admit() {
	l := &x.lobby
	group := max(l.group, minAdmitted)
	n := min(len(l.order), group)
	l.group, l.free, l.admitted = min(2*group, maxAdmitted), group-n, x.env.Now()
	if n == 0 {
		return
	}
	clients := l.order[:n:n]
	for _, client := range clients {
		delete(l.members, client)
	}
	l.order, l.ticks, l.best = l.order[n:], 0, 0
	x.invite(clients)
	x.armLobby()
}

// armLobby restarts the timer of the lobby, or stops it if the lobby is empty.
func (x *Replica) armLobby() {
	l := &x.lobby
	if l.timer != 0 {
		x.env.CancelTimer(l.timer)
	}
	if l.timer, l.work = 0, x.work; len(l.order) > 0 && !(x.adaptive() && x.switching()) {
		l.timer = x.env.SetTimer(2*x.opt.resend, timerLobby, 0)
	}
}

// onLobbyTime admits more clients if those that were admitted no longer keep the cluster busy.
func (x *Replica) onLobbyTime() {
	l := &x.lobby
	done := x.work - l.work
	l.timer, l.ticks, l.best = 0, l.ticks+1, max(l.best, done)
	idle := done <= l.best/4
	if !x.kindOf(x.number).Final { // requests for a stopped instance, or behind wasted ones, would only delay the others
		idle = (idle || !x.stopped) && time.Duration(l.ticks)*2*x.opt.resend >= x.wasteDelay()
	}
	if idle || l.ticks >= maxLobbyTicks {
		x.admit()
		return
	}
	x.armLobby()
}
