// SPDX-License-Identifier: Apache-2.0

package aardvark

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Orderer adds Aardvark's monitors to PBFT's orderer. It embeds PBFT's orderer in order to inherit the optional methods
// that smr.Replica looks for.
type Orderer struct {
	*pbft.Orderer
	self               protocols.NodeID
	replicas           protocols.Group
	weakQuorum, quorum int
	maxOvertakes       int

	env   protocols.Env
	shell smr.Shell
	// These flags suspend monitoring. While the log is being replayed or the state is missing, the timing of deliveries
	// does not depend on the primary.
	replaying, awaitingState bool

	view            uint64       // the monitored view: the last view in which this replica took part
	waitingRequests *smr.Pending // requests that have not been delivered yet
	timer           protocols.TimerID
	tickAt          protocols.Time // when the timer is due
	throughput      throughputMonitor
	heartbeat       heartbeat
	fairness        fairnessMonitor
	// newRequests holds the distinct requests of the last batch that had not been executed before. Only these count as
	// throughput, because a Byzantine primary may pad a batch with duplicates.
	newRequests map[protocols.RequestKey]bool

	acceptedSlot, deliveredSlot uint64 // the last accepted and delivered slots in this view

	wantedViews      []uint64 // per replica: the highest view that it has asked for
	hasNewComplaints bool     // wantedViews may have changed since countComplaints last ran
}

const timerTick uint32 = 0x0F01

// minHeartbeatRoundTrips is the minimum heartbeat timeout, as a multiple of the measured round-trip time.
const minHeartbeatRoundTrips = 4

// NewOrderer returns an orderer for a configuration with the options of this package.
func NewOrderer(c *protocols.Config) *Orderer {
	oc, least := pbft.Configure(c), minHeartbeatTimeout(c.Options, "")
	return &Orderer{
		Orderer: pbft.NewOrderer(oc), self: c.Self, replicas: c.Replicas,
		weakQuorum: protocols.WeakQuorum(c.F), quorum: protocols.Quorum(c.N, c.F),
		maxOvertakes:    c.Options.Int("overtake"),
		waitingRequests: smr.NewFairPending(oc.PendingMax, oc.PendingPerClient),
		throughput:      newThroughputMonitor(c, ""),
		heartbeat:       heartbeat{minPeriod: least, period: least, maxPeriod: max(least, oc.MaxTimeout)},
		newRequests:     make(map[protocols.RequestKey]bool),
		wantedViews:     make([]uint64, c.N),
	}
}

// Begin implements smr.Orderer.
func (o *Orderer) Begin(s smr.Shell, slot uint64, digest protocols.Digest) {
	o.shell = s
	o.Orderer.Begin(monitoringShell{s, o}, slot, digest)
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
	o.awaitingState, o.fairness, o.heartbeat.lastBeatAt = false, fairnessMonitor{}, o.env.Now()
	o.throughput.resetMeasurement()
	o.Orderer.Jump(slot, digest)
	o.updateMonitors()
}

// Submit implements smr.Orderer. It takes signed requests only.
func (o *Orderer) Submit(r *protocols.Request) {
	if !r.Signed {
		return
	}
	if o.oldestRequest() == nil {
		o.heartbeat.lastBeatAt = o.env.Now()
	}
	o.waitingRequests.Add(r, o.env.Now())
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
	o.heartbeat.roundTripFloor = minHeartbeatRoundTrips * o.RoundTrip()
	// The heartbeat timeout has shrunk since the timer was set, so the timer would fire too late.
	if o.timer != 0 && o.tickAt.Sub(o.env.Now()) > o.heartbeat.timeout()/4 {
		o.env.CancelTimer(o.timer)
		o.timer = 0
	}
	if o.Active() && o.View() != o.view {
		o.view, o.fairness, o.hasNewComplaints = o.View(), fairnessMonitor{}, true
		o.acceptedSlot = 0
		o.heartbeat.startNextView(o.env.Now(), o.throughput.hasMeasurement)
		o.throughput.startNextView()
		o.env.CancelTimer(o.timer)
		o.timer = 0
	}
	if o.hasNewComplaints && o.isMonitoring() {
		o.countComplaints()
	}
	if o.timer == 0 && o.waitingRequests.Len() > 0 && o.isMonitoringAsBackup() {
		o.timer, o.tickAt = o.env.SetTimer(o.heartbeat.timeout()/4, timerTick, 0), o.env.Now().Add(o.heartbeat.timeout()/4)
	}
}

// isMonitoring reports whether this replica takes part in the monitored view (Orderer.view).
func (o *Orderer) isMonitoring() bool { return o.Active() && o.View() == o.view && !o.replaying }

// isMonitoringAsBackup reports whether this replica is a backup in the monitored view, and has the state that it needs
// to determine which requests are pending.
func (o *Orderer) isMonitoringAsBackup() bool {
	return o.isMonitoring() && !o.awaitingState && o.Primary() != o.self
}

// oldestRequest returns the longest-waiting request, or nil. It drops requests that are no longer pending, for example
// after a state transfer.
func (o *Orderer) oldestRequest() *protocols.Request {
	for {
		r := o.waitingRequests.Oldest()
		if r == nil || !o.shell.Done(r.Key()) && (o.Primary() == o.self || o.Pending(r.Key()) != nil) {
			return r
		}
		o.waitingRequests.Remove(r.Key())
		if o.fairness.isWatching(r.Key()) {
			o.fairness = fairnessMonitor{}
		}
	}
}

// onTick runs four times per heartbeat timeout. It forwards the oldest request if the primary seems to lack it, and
// complains if the timeout has expired.
func (o *Orderer) onTick() {
	o.timer = 0
	o.heartbeat.noteLateTick(o.env.Now(), o.env.Now().Sub(o.tickAt))
	if !o.isMonitoringAsBackup() || o.oldestRequest() == nil {
		return
	}
	now, half := o.env.Now(), o.heartbeat.timeout()/2
	r, since := o.waitingRequests.OldestAwaited()
	if !o.fairness.isWatching(r.Key()) {
		o.fairness.watch(r.Key())
	}
	if now.Sub(since) >= half && !o.fairness.forwarded && o.primarySeemsToLackRequest(now) {
		o.env.Send(o.Primary(), &Forward{Request: *r})
		o.fairness.recordForward(now.Add(half))
	}
	if o.heartbeat.checkExpired(now) {
		o.complain(NotePause)
	}
}

// primarySeemsToLackRequest reports whether the oldest request should be forwarded because the primary seems to lack
// it. The signs are that the primary serves later requests, or pauses with no proposal in flight. A long wait alone is
// not enough: the request may be in a long queue, which a forwarded copy would lengthen.
func (o *Orderer) primarySeemsToLackRequest(now protocols.Time) bool {
	return o.fairness.overtaken || now.Sub(o.heartbeat.lastBeatAt) >= o.heartbeat.timeout()/2 &&
		o.acceptedSlot <= o.deliveredSlot
}

// Bounds implements protocols.Bounded.
func (o *Orderer) Bounds(dst []protocols.Bound) []protocols.Bound {
	return append(o.Orderer.Bounds(dst),
		protocols.Bound{Quantity: "requests that the monitors wait for", Value: uint64(o.waitingRequests.Len()), Max: uint64(o.waitingRequests.Max())},
		protocols.Bound{Quantity: "clients that got ahead of a request", Value: uint64(len(o.fairness.overtakesByClient)), Max: maxTrackedClients})
}
