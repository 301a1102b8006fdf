// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"time"

	"github.com/edgebft/edgebft/internal/consensus/edge"
	"github.com/edgebft/edgebft/protocols"
)

// monitor is the lane that dispatches ready requests to the instances and measures their throughput and latency. It
// votes for an instance change when the master performs worse than the backups.
type monitor struct {
	cfg           *protocols.Config
	env           protocols.Env
	instanceCount int
	limits        masterLimits

	tracker        requestTracker
	period         throughputPeriod
	overallLatency *latencyWindows
	clientLatency  map[protocols.NodeID]*latencyWindows
	timing         timingEstimates
	view           viewProgress
	votes          instanceChangeVotes
	backpressure   backpressure

	tickTimer protocols.TimerID
	lastTick  protocols.Time
	// suspectedUntil is the time until which the master counts as suspected. The node keeps its vote for a while after
	// that time; see clearSuspicion.
	suspectedUntil protocols.Time
	announce       announceControl
}

// masterLimits are the configured limits that the master instance must meet.
type masterLimits struct {
	// minThroughputPerMille is the paper's Δ: the master's minimum throughput relative to the best backup.
	minThroughputPerMille uint64
	// maxRequestLatency is the paper's Λ. maxLatencyGap is its Ω: the amount by which a client's mean latency in the
	// master may exceed its mean latency in the best backup.
	maxRequestLatency, maxLatencyGap time.Duration
	// maxLatencyRatioPerMille is the master's maximum mean latency relative to the best backup (option omega_ratio).
	maxLatencyRatioPerMille       time.Duration
	maxBackupLead                 int // maximum number of requests by which a backup may stay ahead
	period, grace, newViewTimeout time.Duration
}

// Limits and timers of the monitor.
const (
	// minThroughputSamples is the minimum number of requests per period for a throughput comparison.
	minThroughputSamples = 72
	maxMonitoredClients  = 1 << 14
	timerTick            = uint32(0x0510)
	timerVote            = uint32(0x0511)
	timerJoinVoters      = uint32(0x0512)
)

func newMonitor(c *protocols.Config) *monitor {
	o := c.Options
	n := instanceCount(c)
	return &monitor{
		cfg: c, instanceCount: n,
		limits: masterLimits{
			minThroughputPerMille: uint64(o.Int("delta")), maxRequestLatency: o.Duration("lambda"),
			maxLatencyGap:           o.Duration("omega"),
			maxLatencyRatioPerMille: time.Duration(o.Int("omega_ratio")), maxBackupLead: o.Int("pending_max") / 2,
			period: o.Duration("period"), grace: o.Duration("grace"), newViewTimeout: o.Duration("new_view_timeout"),
		},
		tracker: requestTracker{
			requests:     make(map[protocols.RequestKey]*trackedRequest),
			doneRequests: make(requestSet), finishedByMaster: make(requestSet), backupLead: make([]int, n),
		},
		period:        throughputPeriod{orderedCounts: make([]uint64, n)},
		clientLatency: make(map[protocols.NodeID]*latencyWindows),
		timing:        timingEstimates{instances: make([]decisionIntervals, n)},
		votes:         newVotes(c),
		announce:      announceControl{enabled: edge.On(o), bodyWait: maxBodyWait(c)},
		backpressure:  backpressure{maxLagSlots: uint64(max(1, o.Int("checkpoint")*(o.Int("windows")-1)/2))},
	}
}

// Start implements protocols.Node.
func (x *monitor) Start(env protocols.Env, boot protocols.Boot) {
	x.env = env
	x.overallLatency = newLatencyWindows(x.instanceCount, env.Now())
	x.votes.start(env, boot.For(env.Path()))
	x.period.start, x.view.masterIdleSince, x.view.allInstancesIdleSince = env.Now(), env.Now(), env.Now()
	x.view.masterProgressed = true
	if boot.Kind != protocols.Fresh {
		// The instances replay their logs, which distorts measurements.
		x.view.graceUntil = env.Now().Add(x.limits.grace)
		x.postView()
	}
}

// Receive implements protocols.Node.
func (x *monitor) Receive(e *protocols.Envelope, m protocols.Message, _ protocols.Verdicts) {
	if e.Path != x.env.Path() {
		return
	}
	switch m := m.(type) {
	case *InstanceChange:
		if e.From.IsReplica() && int(e.From) < x.cfg.N && e.From != x.cfg.Self {
			x.onInstanceChange(int(e.From), m)
		}
	case *readyPost:
		x.onReady(m.idents)
	case *propagationProgressPost:
		x.view.lastPropagateAt = x.env.Now()
	case *orderedPost:
		x.onOrdered(m)
	case *executedPost:
		x.backpressure.executedSlot = m.slot
		x.backpressure.update(x.env)
	case *viewStatusPost:
		x.onViewStatus(m)
	case *slotOverduePost:
		x.onSlotOverdue(m)
	case *primaryDiskLostPost:
		x.onPrimaryDiskLost(m)
	case *restoredPost:
		x.tracker.doneRequests.merge(m.executedRequests)
		x.tracker.finishedByMaster.merge(m.executedRequests)
	case *prunePost:
		for _, id := range m.idents {
			x.tracker.remove(id.key())
		}
	}
}

// Timeout implements protocols.Node.
func (x *monitor) Timeout(t protocols.Timer) {
	switch t.Kind {
	case timerTick:
		x.tickTimer = 0
		x.onTick()
	case timerVote:
		x.votes.onResendTimeout()
	case timerJoinVoters:
		if x.votes.onJoinTimeout() {
			x.vote("f+1 nodes have wanted to leave for long")
		}
	}
}

// onReady dispatches requests that f+1 nodes have propagated to the instances, and starts measuring their latency.
func (x *monitor) onReady(idents []Ident) {
	now := x.env.Now()
	for _, id := range idents {
		k := id.key()
		t := x.tracker.requests[k]
		if t == nil && !x.tracker.doneRequests.has(k) {
			t = &trackedRequest{}
			x.tracker.requests[k] = t
		}
		if t == nil || t.dispatched {
			continue
		}
		t.start, t.dispatched = now, true
		if !t.masterOrdered() {
			if x.tracker.openCount == 0 {
				x.view.masterIdleSince, x.view.allInstancesIdleSince = now, now
			}
			x.tracker.pending = append(x.tracker.pending, k)
			x.tracker.openCount++
		}
	}
	m := newDispatchPost(idents)
	for k := range x.instanceCount {
		x.env.Post(laneFirstInstance+k, m)
	}
	x.armTick()
}

// onOrdered counts and times the requests that an instance has ordered. Each client timestamp counts once per instance,
// regardless of the body and of the execution result.
func (x *monitor) onOrdered(m *orderedPost) {
	now, bit := x.env.Now(), uint64(1)<<m.instance
	x.recordDecisionInterval(m, now)
	x.view.allInstancesIdleSince = now
	if m.instance == 0 {
		x.backpressure.orderedSlot = m.slot
		x.backpressure.update(x.env)
	}
	x.period.largestBatch = max(x.period.largestBatch, len(m.idents))
	for _, id := range m.idents {
		k := id.key()
		t := x.tracker.requests[k]
		if t == nil {
			if x.tracker.doneRequests.has(k) {
				continue
			}
			// The instance ordered the request before this node had received f+1 PROPAGATE messages for it.
			x.updateBodyWait(0) // a node that always waits too long gets no other sample
			t = &trackedRequest{start: now}
			x.tracker.requests[k] = t
		}
		if t.orderedBy&bit != 0 {
			continue
		}
		if m.instance == 0 && t.dispatched {
			x.tracker.openCount--
		}
		t.orderedBy |= bit
		took := now.Sub(t.start)
		if m.instance == 0 {
			x.tracker.decrementBackupLeads(t)
			x.tracker.finishedByMaster.add(k)
			x.period.orderedCounts[0]++
			t.masterOrderedAt = now
			x.view.masterIdleSince, x.view.masterProgressed, x.view.failedViews = now, true, 0
			x.tracker.awaitingBackups = append(x.tracker.awaitingBackups, k)
			if t.maxLatency > 0 && took > t.maxLatency {
				x.suspect("a request took the master longer than lambda")
			}
		} else {
			if !t.masterOrdered() {
				x.tracker.backupLead[m.instance]++
			}
			if limit := x.requestLatencyLimit(m.instance, took); t.maxLatency == 0 || limit < t.maxLatency {
				t.maxLatency = limit
			}
			// Count the request towards the backup's throughput, unless the master ordered it in an earlier period. A
			// backup that is catching up would otherwise look faster than it is (decision 16 in doc.go).
			if !t.masterOrdered() || t.masterOrderedAt >= x.period.start {
				x.period.orderedCounts[m.instance]++
			}
		}
		if t.dispatched { // latency is measured from dispatch
			x.recordLatency(id.Client, m.instance, took, now)
		}
		if t.orderedBy == 1<<x.instanceCount-1 {
			x.tracker.remove(k)
		}
	}
	x.armTick()
}

// armTick keeps the monitoring timer running while any request is tracked.
func (x *monitor) armTick() {
	if x.tickTimer == 0 && (x.tracker.openCount > 0 || len(x.tracker.requests) > 0) {
		x.tickTimer = x.env.SetTimer(min(x.limits.period, max(x.limits.maxRequestLatency/4, time.Millisecond)),
			timerTick, 0)
	}
}

func (x *monitor) onTick() {
	now := x.env.Now()
	x.lastTick = now
	x.votes.repeatInterval = x.voteRepeatInterval(now)
	x.checkRequestAges(now)
	x.checkProgressTimeout(now)
	if now.Sub(x.period.start) >= max(x.limits.period, minDecisionsPerPeriod*x.backupDecisionInterval()) {
		x.endPeriod(now)
	}
	x.armTick()
}

// Values of Event.Note in the monitor's events.
//
// An event with NoteRatio is emitted at the end of a monitoring period. Its Seq is the number of requests that the
// master ordered, its Index is the same number for the best backup, and its Timestamp is the required ratio between the
// two, in thousandths.
//
// An event with NoteChange reports that all instances change to Event.View.
const (
	NoteRatio  = "master against the best backup"
	NoteChange = "instance change"

	reasonSlowMaster   = "the master takes much longer than a backup"
	reasonUnfairMaster = "the master keeps a client waiting longer than others"
)
