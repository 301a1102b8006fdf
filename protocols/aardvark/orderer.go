// SPDX-License-Identifier: Apache-2.0

package aardvark

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Orderer adds Aardvark's monitors to PBFT's orderer. It embeds that orderer, so that a shell finds all its optional
// methods.
type Orderer struct {
	*pbft.Orderer
	self         protocols.NodeID
	replicas     protocols.Group
	weak, quorum int
	overtake     int

	env   protocols.Env
	shell smr.Shell
	// While the log is being replayed or the state is missing, deliveries do not reflect the primary's behaviour.
	replaying, awaitingState bool

	view       uint64       // the monitored view: the last view in which this replica took part
	waiting    *smr.Pending // requests that have not been delivered yet
	timer      protocols.TimerID
	tickAt     protocols.Time // when the timer is due
	throughput throughputMonitor
	heart      heartbeat
	fairness   fairnessMonitor
	// distinct new requests of the last batch; a Byzantine primary may pad it with duplicates
	fresh map[protocols.RequestKey]bool

	accepted, delivered uint64 // the last accepted and delivered slots in this view

	wantedViews   []uint64 // per replica: the highest view that it has asked for
	newComplaints bool     // wantedViews may have changed since the last tally
}

const timerTick uint32 = 0x0F01

// heartbeatTrips is the minimum heartbeat in measured round trips.
const heartbeatTrips = 4

// NewOrderer returns an orderer for a configuration with the options of this package.
func NewOrderer(c *protocols.Config) *Orderer {
	oc, least := pbft.Configure(c), minHeartbeat(c.Options, "")
	return &Orderer{
		Orderer: pbft.NewOrderer(oc), self: c.Self, replicas: c.Replicas,
		weak: protocols.WeakQuorum(c.F), quorum: protocols.Quorum(c.N, c.F),
		overtake:    c.Options.Int("overtake"),
		waiting:     smr.NewFairPending(oc.PendingMax, oc.PendingPerClient),
		throughput:  newThroughputMonitor(c, ""),
		heart:       heartbeat{minPeriod: least, period: least, maxPeriod: max(least, oc.MaxTimeout)},
		fresh:       make(map[protocols.RequestKey]bool),
		wantedViews: make([]uint64, c.N),
	}
}

// Begin implements smr.Orderer.
func (o *Orderer) Begin(s smr.Shell, slot uint64, digest protocols.Digest) {
	o.shell = s
	o.Orderer.Begin(shell{s, o}, slot, digest)
}

// AwaitState calls pbft.Orderer.AwaitState, and also suspends the monitors.
func (o *Orderer) AwaitState() {
	o.awaitingState = true
	o.Orderer.AwaitState()
}

// Start implements protocols.Node.
func (o *Orderer) Start(env protocols.Env, boot protocols.Boot) {
	o.env, o.replaying = env, true
	o.Orderer.Start(env, boot)
	o.replaying = false
	o.updateMonitors()
}

// Jump implements smr.Orderer. It resets the monitors, which have not observed the skipped slots.
func (o *Orderer) Jump(slot uint64, digest protocols.Digest) {
	o.awaitingState, o.fairness, o.heart.last = false, fairnessMonitor{}, o.env.Now()
	o.throughput.restart()
	o.Orderer.Jump(slot, digest)
	o.updateMonitors()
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
	o.updateMonitors()
}

// Receive implements protocols.Node.
func (o *Orderer) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	if !e.Local && e.From.IsReplica() && int(e.From) < len(o.wantedViews) {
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
	o.updateMonitors()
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
	o.updateMonitors()
}

// updateMonitors resets the monitors when PBFT enters a new view, and acts on complaints. It runs after PBFT's handler
// has returned, because a view must not be left in the middle of a delivery.
func (o *Orderer) updateMonitors() {
	o.heart.floor = heartbeatTrips * o.RoundTrip()
	if o.timer != 0 && o.tickAt.Sub(o.env.Now()) > o.heart.timeout()/4 { // the tick was set for a slower network
		o.env.CancelTimer(o.timer)
		o.timer = 0
	}
	if o.Active() && o.View() != o.view {
		o.view, o.fairness, o.newComplaints = o.View(), fairnessMonitor{}, true
		o.accepted = 0
		o.heart.nextView(o.env.Now(), o.throughput.measured)
		o.throughput.nextView()
		o.env.CancelTimer(o.timer)
		o.timer = 0
	}
	if o.newComplaints && o.monitoring() {
		o.tally()
	}
	if o.timer == 0 && o.waiting.Len() > 0 && o.monitoringAsBackup() {
		o.timer, o.tickAt = o.env.SetTimer(o.heart.timeout()/4, timerTick, 0), o.env.Now().Add(o.heart.timeout()/4)
	}
}

// monitoring reports whether this replica takes part in the view that the monitors are set for.
func (o *Orderer) monitoring() bool { return o.Active() && o.View() == o.view && !o.replaying }

// monitoringAsBackup reports whether this replica is a backup in the monitored view, and has the state that it needs to
// determine which requests are pending.
func (o *Orderer) monitoringAsBackup() bool {
	return o.monitoring() && !o.awaitingState && o.Primary() != o.self
}

// oldest returns the longest-waiting request, or nil. It drops requests that are no longer pending, for example after a
// state transfer.
func (o *Orderer) oldest() *protocols.Request {
	for {
		r := o.waiting.Oldest()
		if r == nil || !o.shell.Done(r.Key()) && (o.Primary() == o.self || o.Pending(r.Key()) != nil) {
			return r
		}
		o.waiting.Remove(r.Key())
		if o.fairness.watches(r.Key()) {
			o.fairness = fairnessMonitor{}
		}
	}
}

// onTick checks the oldest request, four times per heartbeat timeout.
func (o *Orderer) onTick() {
	o.timer = 0
	o.heart.noteLateTick(o.env.Now(), o.env.Now().Sub(o.tickAt))
	if !o.monitoringAsBackup() || o.oldest() == nil {
		return
	}
	now, half := o.env.Now(), o.heart.timeout()/2
	r, since := o.waiting.OldestAwaited()
	if !o.fairness.watches(r.Key()) {
		o.fairness.watch(r.Key())
	}
	if now.Sub(since) >= half && !o.fairness.forwarded && o.primaryLacksRequest(now) {
		o.env.Send(o.Primary(), &Forward{Request: *r})
		o.fairness.forward(now.Add(half))
	}
	if o.heart.missed(now) {
		o.complain(NotePause)
	}
}

// primaryLacksRequest reports whether the primary seems to lack the oldest request: it serves later requests, or it
// pauses with no proposal in flight. A request that only waits in a long queue is not forwarded, since the copy would
// lengthen that queue.
func (o *Orderer) primaryLacksRequest(now protocols.Time) bool {
	return o.fairness.overtaken || now.Sub(o.heart.last) >= o.heart.timeout()/2 && o.accepted <= o.delivered
}

// Bounds implements protocols.Bounded.
func (o *Orderer) Bounds(dst []protocols.Bound) []protocols.Bound {
	return append(o.Orderer.Bounds(dst),
		protocols.Bound{Quantity: "requests that the monitors wait for", Value: uint64(o.waiting.Len()), Max: uint64(o.waiting.Max())},
		protocols.Bound{Quantity: "clients that got ahead of a request", Value: uint64(len(o.fairness.ahead)), Max: aheadMax})
}
