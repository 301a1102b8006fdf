// SPDX-License-Identifier: Apache-2.0

package probe

import (
	"cmp"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/protocols"
)

const (
	// timeoutFactor is the ratio of a client's timeout to its usual latency.
	timeoutFactor = 4
	// minWaitRoundTrips is the minimum wait before a retransmission, in round trips.
	minWaitRoundTrips = 8
	// maxDeferralFactor bounds, in multiples of Config.Max, how long BUSY can put off a retransmission.
	maxDeferralFactor = 8
	// maxInFlightFactor bounds, in multiples of Config.Max, how long a retransmission is assumed to be in flight.
	maxInFlightFactor = 64
)

// Config configures a Retry.
type Config struct {
	// Replicas is the group 0..n-1.
	Replicas protocols.Group
	// Timeout is the minimum wait before a retransmission. The wait doubles with each round, up to Max. Both limits
	// grow with the measured round trip, unless they are equal.
	Timeout, Max time.Duration
	// Need is the number of replicas that must answer BUSY to defer a retransmission, normally f+1. If Need is 0, no
	// probes are sent.
	Need int
	// If Strict is set, a retransmission is deferred only if a replica has confirmed in the current round that it holds
	// the request. Strict is meant for protocols that keep making progress while the request's recipient is down. Without
	// Strict, a confirmation in every second round is enough, because a leader's answers queue behind its proposals.
	Strict bool
	// The field Reports is set if the protocol's replicas answer every probe (Progress.OnProbe). A missing answer then
	// means that the network or the replicas' inboxes are congested, and retransmitting would only make that worse.
	//
	// The client may therefore skip the retransmission after its first two timeouts. It may also skip it while the
	// request has waited less than four times the usual latency. See also Retry.isCopyInFlight and Retry.awaitsAnswer.
	Reports bool
	// FirstCopySuffices is set if a request's first transmission already makes all correct replicas wait for it. That
	// doubles the period of the backstop.
	FirstCopySuffices bool
	// Timer is the Kind of the timers that the Retry sets. Their Arg is the timestamp of the request.
	Timer uint32
	// Host limits the probes of all clients in the process. If it is nil, the Retry gets a Host of its own.
	Host *Host
	// UntilBackstop, if set, replaces the Retry's backstop with the caller's, and returns the time left until that
	// expires. The Retry's timer fires by then, and the caller must check its backstop before it passes the timer on.
	UntilBackstop func() time.Duration
	// Early, if set, is a fault injection point that makes the timer fire after a quarter of its duration.
	Early *protocols.Point
}

// Retry decides when the client of a protocol retransmits its one open request, and to which replicas.
type Retry struct {
	cfg             Config
	env             protocols.Env
	injectionPoints *protocols.Points
	usualLatency    time.Duration // smoothed time from sending a request to its result
	rtt             rttEstimator
	hasEverAnswered []bool // whether each replica has ever answered a probe

	timestamp         uint64
	firstRecipient    protocols.NodeID // recipient of the first copy; protocols.Nobody means all replicas
	startedAt         protocols.Time
	sentAt            protocols.Time // when the request was first sent, or last retransmitted
	noRetransmitUntil protocols.Time // no retransmission before this time; set while the link is congested
	wasUnanswered     bool           // see Unanswered
	timer             protocols.TimerID
	peers             []peer // per-replica state; empty until the request is late

	backstopStartedAt protocols.Time // start of the current period of the backstop
	remainingDelay    time.Duration  // the part of the current wait that lies beyond the backstop's deadline

	invokedAt    protocols.Time // startedAt minus any time spent in other protocol instances; see Backdate
	overdueRound int            // the first round that probed after the request had waited for Config.Max, or 0

	// These fields determine when the Host allows the request to probe.
	probedAt        protocols.Time // time of the last probe
	mayProbeUntil   protocols.Time // the request may probe until this time
	reportsLongWait bool           // the request may probe once it has waited for half of Config.Max
	postponed       bool           // the Host has delayed the probe of the current round

	// State of the current round. A round is one retransmission timeout, with a probe sent halfway through.
	roundLength                  time.Duration
	waitAfterProbe               time.Duration // the part of the wait that follows the probe; 0 once the probe is sent
	roundCount                   int           // number of rounds started
	answerCount, busyAnswerCount int
	isHeldByReplica              bool // a replica has confirmed that it holds the request
	lastRoundUnconfirmed         bool // in the previous round, no replica confirmed that it holds the request
	refusalCount                 int  // number of replicas that have reported a full queue
	hasBackedOff                 bool // the round was lengthened because a queue was full
}

type peer struct {
	sentAt                     protocols.Time // when the request was last sent to this replica, if hasCopy is set
	hasCopy                    bool
	answered                   bool // the replica has answered in this round
	resentRound, answeredRound int  // rounds of the last retransmission and of the last answered probe
	noCopyNeededRound          int  // the last round in which the replica answered that it needs no retransmission
	refused                    bool // the replica has refused the request in this round
}

// NewRetry returns the Retry of a client that has started in env.
func NewRetry(env protocols.Env, cfg Config) Retry {
	if cfg.Host == nil {
		cfg.Host = new(Host)
	}
	return Retry{cfg: cfg, env: env, injectionPoints: protocols.PointsOf(env)}
}

// Start sets the timer for a request that has just been sent. The second argument is the recipient, or protocols.Nobody
// if the request went to all replicas. The duration extra is added to the minimum wait, to allow for a large request.
func (r *Retry) Start(timestamp uint64, to protocols.NodeID, extra time.Duration) {
	now := r.env.Now()
	r.timestamp, r.firstRecipient, r.startedAt, r.sentAt, r.peers, r.lastRoundUnconfirmed =
		timestamp, to, now, now, r.peers[:0], false
	r.roundCount, r.noRetransmitUntil, r.wasUnanswered, r.invokedAt, r.overdueRound = 0, 0, false, now, 0
	r.mayProbeUntil, r.reportsLongWait = 0, r.cfg.Host.requestCount%requestsPerWaitSample == 0
	r.cfg.Host.requestCount++
	r.backstopStartedAt = now
	// The answers to an earlier request's probes are dropped. A faulty replica could otherwise complete the quorum of
	// such a probe at any later time, and so choose the round trip.
	r.rtt.probes = r.rtt.probes[:0]
	r.roundLength = min(max(r.cfg.Timeout+extra, timeoutFactor*r.usualLatency), r.maxWait())
	r.startRound(r.roundLength)
}

// Redirect records that the client has sent the request to another replica on its own initiative, and restarts the
// current wait.
func (r *Retry) Redirect(to protocols.NodeID) {
	r.env.CancelTimer(r.timer)
	r.firstRecipient, r.sentAt, r.peers = to, r.env.Now(), r.peers[:0]
	r.startRound(r.roundLength)
}

// Backdate adds d to the request's age. d is the time that the request spent in other protocol instances before Start
// was called. If d is at least Config.Max, the first retransmission takes place even if the replicas answer BUSY.
func (r *Retry) Backdate(d time.Duration) {
	r.invokedAt = r.startedAt.Add(-d)
	if d >= r.maxWait() {
		r.Cancel()
		r.roundLength, r.roundCount = r.cfg.Timeout, 0
		r.startRound(r.roundLength)
	}
}

// Cancel stops the timer of a request that has no result yet.
func (r *Retry) Cancel() {
	r.env.CancelTimer(r.timer)
	r.timer = 0
}

// Stop ends the wait for a request that has completed. If the parameter measure is true, the request's latency is used
// to compute later timeouts.
func (r *Retry) Stop(measure bool) {
	r.cfg.Host.recordCompletion(r, r.env.Now())
	r.Cancel()
	latency := r.env.Now().Sub(r.startedAt)
	r.rtt.estimate = min(r.rtt.estimate, latency)
	if measure {
		// Measure the latency from the last retransmission. Otherwise it would include the timeout, and a leader that
		// orders only retransmitted requests could make each timeout longer than the last.
		r.usualLatency = (r.usualLatency + r.env.Now().Sub(r.sentAt)) / 2
	}
}

// Unanswered reports whether a round of the current request has ended with fewer than Config.Need answers to its probe.
// With Config.Reports this means that the path to the replicas, or their inboxes, are congested or down.
func (r *Retry) Unanswered() bool { return r.wasUnanswered }

// Starved reports whether the request is overdue and the cluster is stalled. Overdue means that the request has waited
// for Config.Max. Stalled means that so many replicas have reported a stall that fewer than Config.Need could still
// report progress.
func (r *Retry) Starved() bool {
	return r.overdueRound > 0 && r.waitAfterProbe == 0 &&
		len(r.cfg.Replicas)-(r.answerCount-r.busyAnswerCount) < r.cfg.Need
}

// Round returns the number of the current retry round, as sent in Probe.Round.
func (r *Retry) Round() uint32 { return uint32(r.roundCount) }

// maxWait returns Config.Max, raised for a slow network.
func (r *Retry) maxWait() time.Duration { return Bound(r.cfg.Max, r.roundTrip()) }

// roundTrip returns the measured round trip, capped at Config.Max minus Config.Timeout.
func (r *Retry) roundTrip() time.Duration { return min(r.rtt.estimate, r.cfg.Max-r.cfg.Timeout) }

// startRound starts a round of the given duration.
func (r *Retry) startRound(wait time.Duration) {
	if r.cfg.Early != nil && r.injectionPoints.Hit(r.cfg.Early) {
		wait /= 4
	}
	r.roundCount++
	r.waitAfterProbe, r.answerCount, r.busyAnswerCount, r.refusalCount, r.isHeldByReplica, r.hasBackedOff =
		0, 0, 0, 0, false, false
	for i := range r.peers {
		r.peers[i].answered, r.peers[i].refused = false, false
	}
	if r.cfg.Need > 0 {
		r.waitAfterProbe = wait / 2
	}
	delay := wait - r.waitAfterProbe
	fixedRounds := r.cfg.Reports && r.cfg.Timeout == r.cfg.Max
	if left := r.untilOverdue(); !fixedRounds && r.waitAfterProbe > 0 && r.overdueRound == 0 && left < wait {
		delay = max(left, 0)
	}
	r.postponed = false
	r.setTimer(delay)
}

// untilOverdue returns the time left until the request has waited for Config.Max. A probe is sent at that moment,
// because from then on replicas check whether the request is starved.
func (r *Retry) untilOverdue() time.Duration { return r.maxWait() - r.env.Now().Sub(r.invokedAt) }

func (r *Retry) ownsTimer(t protocols.Timer) bool {
	return t.Kind == r.cfg.Timer && t.Arg == r.timestamp && r.timer != 0
}

// backOff begins the next round, which is twice as long.
func (r *Retry) backOff() {
	r.roundLength = backoff.Doubled(r.roundLength, 1, r.maxWait())
	r.startRound(backoff.Jitter(r.env.Rand(), r.roundLength))
}

// initPeers creates the table of peers. It runs lazily, because a request that is answered in time never needs the
// table.
func (r *Retry) initPeers() {
	if r.hasEverAnswered == nil {
		r.hasEverAnswered = make([]bool, len(r.cfg.Replicas))
	}
	for id := protocols.NodeID(len(r.peers)); int(id) < len(r.cfg.Replicas); id++ {
		r.peers = append(r.peers, peer{sentAt: r.sentAt, hasCopy: r.firstRecipient == protocols.Nobody || r.firstRecipient == id})
	}
}

// isCopyQueued reports whether the last copy of the request that was sent to a replica is still in the local send
// queue. If no copy was sent to that replica, it reports whether a copy would still be queued had it been sent when the
// request started.
func (r *Retry) isCopyQueued(id protocols.NodeID) bool {
	d := protocols.QueueDelay(r.env, id)
	return d > 0 && d >= r.env.Now().Sub(r.peers[id].sentAt)
}

// needsNoCopy reports whether a replica has recently answered that it needs no retransmission of the request.
func (r *Retry) needsNoCopy(id protocols.NodeID) bool {
	final := r.peers[id].noCopyNeededRound
	return final > 0 && (final >= r.roundCount-1 || r.cfg.Reports && final >= r.roundCount-maxInFlightFactor)
}

// isCopyInFlight reports whether the last retransmission to a replica may still be on its way, because the replica has
// answered no later probe. A replica that has answered no probe at all may run an older release without probes. Such a
// replica still gets copies, at intervals that grow with the age of the request.
func (r *Retry) isCopyInFlight(id protocols.NodeID) bool {
	p, limit := &r.peers[id], maxInFlightFactor*r.maxWait()
	if p.answeredRound == 0 {
		limit = min(limit, 2*p.sentAt.Sub(r.startedAt))
	}
	return r.cfg.Reports && p.resentRound > 0 && p.answeredRound <= p.resentRound && r.env.Now().Sub(p.sentAt) < limit
}

// awaitsAnswer reports whether the client should wait for a replica's answer to this round's probe instead of
// retransmitting. This applies if the replica was sent a copy, and has answered probes before. Such a replica is either
// slow or down, and another copy helps in neither case.
func (r *Retry) awaitsAnswer(id protocols.NodeID) bool {
	p := &r.peers[id]
	return r.cfg.Reports && r.hasEverAnswered[id] && p.hasCopy && !p.answered &&
		r.env.Now().Sub(p.sentAt) < max(maxDeferralFactor*r.maxWait(), timeoutFactor*r.usualLatency)
}

// isCongested reports whether the client's own link is congested. It infers this from the number of replicas whose copy
// of the request is still in the send queue.
func (r *Retry) isCongested() bool {
	n := 0
	for _, id := range r.cfg.Replicas {
		if r.peers[id].hasCopy && r.isCopyQueued(id) {
			n++
		}
	}
	return r.cfg.Need > 0 && n >= max(r.cfg.Need, 2)
}

// OnTimeout handles a timer, and returns the replicas to which the client must retransmit now. The result may be empty.
// Normally it is the given group without the replicas that have just confirmed an earlier copy of the request, or for
// which a copy is still queued. The backstop ignores both the group and the confirmations.
func (r *Retry) OnTimeout(t protocols.Timer, to protocols.Group) protocols.Group {
	if !r.ownsTimer(t) {
		return nil
	}
	r.initPeers()
	now := r.env.Now()
	if r.isBackstopDue() {
		return r.fireBackstop(now)
	}
	if r.waitAfterProbe > 0 {
		r.sendProbe(now)
		return nil
	}
	r.wasUnanswered, r.cfg.Host.stalled = r.wasUnanswered || r.answerCount < r.cfg.Need, r.busyAnswerCount < r.cfg.Need
	if r.shouldDefer(now) {
		r.backOff()
		return nil
	}
	all := to
	for _, id := range all {
		if r.needsNoCopy(id) || r.isCopyInFlight(id) || r.awaitsAnswer(id) || r.isCopyQueued(id) {
			to = to.Without(id)
		} else {
			r.recordRetransmission(id, now)
		}
	}
	r.backOff()
	return to
}

func (r *Retry) recordRetransmission(to protocols.NodeID, now protocols.Time) {
	r.peers[to].sentAt, r.peers[to].hasCopy, r.peers[to].resentRound, r.sentAt = now, true, r.roundCount, now
}

// sendProbe sends the probe of the current round.
func (r *Retry) sendProbe(now protocols.Time) {
	if r.postponed { // lengthen the wait as if the backoff had continued while the probe was postponed
		r.roundLength = max(r.roundLength, min(now.Sub(r.sentAt), r.maxWait()))
	}
	waited := min(now.Sub(r.startedAt), r.roundLength)
	if r.cfg.Reports { // r.roundLength is capped, and may be shorter than the time to transmit one request
		waited = max(waited, min(now.Sub(r.startedAt), r.usualLatency))
	}
	if r.untilOverdue() <= 0 {
		waited, r.overdueRound = max(waited, r.maxWait()), cmp.Or(r.overdueRound, r.roundCount)
	}
	r.probedAt = now
	r.rtt.recordProbe(now, r.Round(), len(r.cfg.Replicas))
	r.env.Multicast(r.cfg.Replicas, &Probe{Timestamp: r.timestamp, Waited: int64(waited), Round: r.Round()})
	r.setTimer(r.waitAfterProbe)
	r.waitAfterProbe = 0
}

// shouldDefer reports, at the end of a round, whether a retransmission would be useless.
func (r *Retry) shouldDefer(now protocols.Time) bool {
	waited := now.Sub(r.sentAt)
	sending := r.firstRecipient != protocols.Nobody && r.isCopyQueued(r.firstRecipient)
	if sending && now.Sub(r.startedAt) < r.maxWait() { // the original is still being sent; retransmitting would delay it
		return true
	}
	if r.isCongested() {
		r.noRetransmitUntil = r.sentAt.Add(min(timeoutFactor*waited, maxDeferralFactor*r.maxWait()))
	}
	if now < r.noRetransmitUntil {
		return true
	}
	if r.cfg.Reports && r.answerCount < r.cfg.Need && r.roundCount <= 2 && r.roundLength < r.maxWait() {
		return true
	}
	if now.Sub(r.startedAt) < minWaitRoundTrips*r.roundTrip() {
		return true
	}
	if r.cfg.Reports && r.answerCount < r.cfg.Need &&
		now.Sub(r.startedAt) < min(timeoutFactor*r.usualLatency, maxInFlightFactor*r.maxWait()) {
		return true
	}
	confirmed := r.isHeldByReplica || sending
	excused := confirmed || !r.cfg.Strict && !r.lastRoundUnconfirmed
	r.lastRoundUnconfirmed = !confirmed
	return r.cfg.Need > 0 && r.busyAnswerCount >= r.cfg.Need && excused && waited < r.deferralLimit()
}

// deferralLimit returns the maximum time for which BUSY answers can defer a retransmission. By design, the limit
// depends only weakly on the usual latency: a faulty leader can influence both that latency and the answers.
func (r *Retry) deferralLimit() time.Duration {
	switch bound := r.maxWait(); {
	case r.sentAt == r.startedAt && r.startedAt.Sub(r.invokedAt) >= bound:
		return 0
	case !r.cfg.Reports: // fast-path protocols react to a timeout with a costly abort, so wait longer
		return maxDeferralFactor * bound
	case r.usualLatency > 0 && timeoutFactor*r.usualLatency < bound:
		return bound
	default:
		return 2 * bound
	}
}

// OnBusy handles BUSY. It reports whether the client must send the unchanged request to the replica that answered,
// because that replica should have the request but does not. A replica gets at most one such copy per round.
func (r *Retry) OnBusy(from protocols.NodeID, m *Busy) bool {
	if r.timer == 0 || m.Timestamp != r.timestamp || !from.IsReplica() || int(from) >= len(r.cfg.Replicas) {
		return false
	}
	r.rtt.recordAnswer(r.env.Now(), from, m.Round, r.cfg.Need)
	r.initPeers()
	p := &r.peers[from]
	if m.Full {
		// The replica's queue is full. Back off only if this round's probe has not been sent yet, and this replica was the
		// request's recipient. If the request went to all replicas, f+1 must have refused it. With these conditions, a
		// faulty replica can delay the request by at most one round.
		if !p.refused {
			p.refused = true
			r.refusalCount++
		}
		if (from == r.firstRecipient || r.firstRecipient == protocols.Nobody && r.refusalCount >= r.cfg.Need) &&
			!r.hasBackedOff && r.waitAfterProbe > 0 {
			r.env.CancelTimer(r.timer)
			r.backOff()
			r.hasBackedOff = true
		}
		return false
	}
	r.isHeldByReplica, p.answeredRound = r.isHeldByReplica || m.Held, max(p.answeredRound, int(m.Round))
	r.hasEverAnswered[from] = true
	p.noCopyNeededRound = 0
	if m.Final {
		p.noCopyNeededRound = r.roundCount
	}
	// Send a copy to a newly discovered leader even if it reports Stalled, because an idle cluster reports Stalled too.
	lost, newLeader := p.hasCopy && !m.Stalled && !p.answered, !p.hasCopy && m.Leads
	if invitation := m.Round == 0 && m.Leads && m.Stalled; !p.answered && !invitation {
		p.answered = true
		r.countAnswer(m)
	}
	if m.Held || !lost && !newLeader || r.isCopyInFlight(from) || r.isCopyQueued(from) {
		return false
	}
	p.sentAt, p.hasCopy, p.resentRound = r.env.Now(), true, r.roundCount
	return true
}

// countAnswer counts a replica's first answer in the current round.
func (r *Retry) countAnswer(m *Busy) {
	r.answerCount++
	if !m.Stalled {
		r.busyAnswerCount++
	}
	if r.roundCount == r.overdueRound && r.cfg.Reports && r.Starved() { // further answers cannot change the outcome
		r.env.CancelTimer(r.timer)
		r.setTimer(0)
	}
}
