// SPDX-License-Identifier: Apache-2.0

package aardvark

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Orderer is PBFT's orderer under the eyes of the monitors. It embeds that, so that a shell finds all
// its optional methods.
type Orderer struct {
	*pbft.Orderer
	self         protocols.NodeID
	replicas     protocols.Group
	weak, quorum int
	overtake     int

	env   protocols.Env
	shell smr.Shell
	// What is delivered, or is not, says nothing of the primary, since the log is replayed or there is no state yet.
	replaying, blank bool

	view     uint64       // that is monitored: the last one that this replica took part in
	waiting  *smr.Pending // until they are delivered
	timer    protocols.TimerID
	tickAt   protocols.Time // when it is due
	expected expectation
	heart    heartbeat
	suspect  suspect
	fresh    map[protocols.RequestKey]bool // of the last batch, which a liar may fill with copies of one

	accepted, delivered uint64 // the last slots in this view

	wants []uint64 // per replica: the view that it wants at least
	news  bool     // in wants, since the last tally
}

const timerTick uint32 = 0x0F01

// heartbeatTrips is the minimum heartbeat in measured round trips.
const heartbeatTrips = 4

// NewOrderer returns an orderer for a configuration with the options of this package.
func NewOrderer(c *protocols.Config) *Orderer {
	oc, least := pbft.Configure(c), leastHeartbeat(c.Options, "")
	return &Orderer{
		Orderer: pbft.NewOrderer(oc), self: c.Self, replicas: c.Replicas,
		weak: protocols.WeakQuorum(c.F), quorum: protocols.Quorum(c.N, c.F),
		overtake: c.Options.Int("overtake"),
		waiting:  smr.NewFairPending(oc.PendingMax, oc.PendingPerClient),
		expected: newExpectation(c, ""),
		heart:    heartbeat{least: least, period: least, most: max(least, oc.MaxTimeout)},
		fresh:    make(map[protocols.RequestKey]bool),
		wants:    make([]uint64, c.N),
	}
}

// Begin implements smr.Orderer.
func (o *Orderer) Begin(s smr.Shell, slot uint64, digest protocols.Digest) {
	o.shell = s
	o.Orderer.Begin(shell{s, o}, slot, digest)
}

// AwaitState is that of pbft.Orderer; the monitors rest, too.
func (o *Orderer) AwaitState() {
	o.blank = true
	o.Orderer.AwaitState()
}

// Start implements protocols.Node.
func (o *Orderer) Start(env protocols.Env, boot protocols.Boot) {
	o.env, o.replaying = env, true
	o.Orderer.Start(env, boot)
	o.replaying = false
	o.review()
}

// Jump implements smr.Orderer. This replica has not seen what the primary did meanwhile.
func (o *Orderer) Jump(slot uint64, digest protocols.Digest) {
	o.blank, o.suspect, o.heart.last = false, suspect{}, o.env.Now()
	o.expected.restart()
	o.Orderer.Jump(slot, digest)
	o.review()
}

// Submit implements smr.Orderer. It takes signed requests only.
func (o *Orderer) Submit(r *protocols.Request) {
	if !r.Signed {
		return
	}
	if o.oldest() == nil {
		o.heart.last = o.env.Now()
	}
	o.waiting.Add(r, o.env.Now())
	o.Orderer.Submit(r)
	o.review()
}

// Receive implements protocols.Node.
func (o *Orderer) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	if !e.Local && e.From.IsReplica() && int(e.From) < len(o.wants) {
		switch m := m.(type) {
		case *Complaint:
			o.onComplaint(e.From, m.Next)
		case *pbft.ViewChange:
			o.onComplaint(e.From, m.View)
		case *Forward:
			o.onForward(&m.Request, v.OK(0))
		}
	}
	o.Orderer.Receive(e, m, v)
	o.review()
}

// onForward handles FORWARD.
func (o *Orderer) onForward(r *protocols.Request, authentic bool) {
	if authentic && o.shell.Ready(r, true) && !o.shell.Done(r.Key()) {
		o.Submit(r)
	}
}

// Timeout implements protocols.Node.
func (o *Orderer) Timeout(t protocols.Timer) {
	if t.Kind == timerTick {
		o.onTick()
	} else {
		o.Orderer.Timeout(t)
	}
	o.review()
}

// review follows PBFT into a new view and acts on complaints. It runs when PBFT's handler has
// returned: a view must not be left in the middle of a delivery.
func (o *Orderer) review() {
	o.heart.floor = heartbeatTrips * o.RoundTrip()
	if o.timer != 0 && o.tickAt.Sub(o.env.Now()) > o.heart.wait()/4 { // the tick was set for a slower network
		o.env.CancelTimer(o.timer)
		o.timer = 0
	}
	if o.Active() && o.View() != o.view {
		o.view, o.suspect, o.news = o.View(), suspect{}, true
		o.accepted = 0
		o.heart.nextView(o.env.Now(), o.expected.measured)
		o.expected.nextView()
		o.env.CancelTimer(o.timer)
		o.timer = 0
	}
	if o.news && o.monitors() {
		o.tally()
	}
	if o.timer == 0 && o.waiting.Len() > 0 && o.monitorsAnother() {
		o.timer, o.tickAt = o.env.SetTimer(o.heart.wait()/4, timerTick, 0), o.env.Now().Add(o.heart.wait()/4)
	}
}

// monitors reports whether this replica takes part in the view that the monitors are set for.
func (o *Orderer) monitors() bool { return o.Active() && o.View() == o.view && !o.replaying }

// monitorsAnother reports whether it is a backup there that can tell what waits.
func (o *Orderer) monitorsAnother() bool { return o.monitors() && !o.blank && o.Primary() != o.self }

// oldest returns the request that has waited longest, or nil. Some were executed by others, whose state is here now.
func (o *Orderer) oldest() *protocols.Request {
	for {
		r := o.waiting.Oldest()
		if r == nil || !o.shell.Done(r.Key()) && (o.Primary() == o.self || o.Pending(r.Key()) != nil) {
			return r
		}
		o.waiting.Remove(r.Key())
		if o.suspect.is(r.Key()) {
			o.suspect = suspect{}
		}
	}
}

// onTick looks at the oldest request four times in a heartbeat.
func (o *Orderer) onTick() {
	o.timer = 0
	o.heart.late(o.env.Now(), o.env.Now().Sub(o.tickAt))
	if !o.monitorsAnother() || o.oldest() == nil {
		return
	}
	now, half := o.env.Now(), o.heart.wait()/2
	r, since := o.waiting.OldestAwaited()
	if !o.suspect.is(r.Key()) {
		o.suspect.watch(r.Key())
	}
	if now.Sub(since) >= half && !o.suspect.forwarded && o.missing(now) {
		o.env.Send(o.Primary(), &Forward{Request: *r})
		o.suspect.forward(now.Add(half))
	}
	if o.heart.missed(now) {
		o.complain(NotePause)
	}
}

// missing reports whether the primary seems to lack the oldest request: it serves later ones, or it pauses with no
// proposal in flight. A request that only waits in a long queue is not forwarded, since the copy would lengthen that queue.
func (o *Orderer) missing(now protocols.Time) bool {
	return o.suspect.passed || now.Sub(o.heart.last) >= o.heart.wait()/2 && o.accepted <= o.delivered
}

// Bounds implements protocols.Bounded.
func (o *Orderer) Bounds(dst []protocols.Bound) []protocols.Bound {
	return append(o.Orderer.Bounds(dst),
		protocols.Bound{Quantity: "requests that the monitors wait for", Value: uint64(o.waiting.Len()), Max: uint64(o.waiting.Max())},
		protocols.Bound{Quantity: "clients that got ahead of a request", Value: uint64(len(o.suspect.ahead)), Max: aheadMax})
}
