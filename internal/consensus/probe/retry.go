// SPDX-License-Identifier: Apache-2.0

package probe

import (
	"cmp"
	"time"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/protocols"
)

const (
	// margin is the ratio of a client's timeout to its usual latency.
	margin = 4
	// minTrips is the minimum wait before a retransmission, in round trips.
	minTrips = 8
	// maxDeferral bounds, in multiples of Config.Max, how long BUSY can put off a retransmission.
	maxDeferral = 8
	// maxInFlight bounds, in multiples of Config.Max, how long a retransmission is assumed to be in flight.
	maxInFlight = 64
)

// Config configures a Retry.
type Config struct {
	// Replicas is the group 0..n-1.
	Replicas protocols.Group
	// Timeout is the minimum wait before a retransmission, and Max the bound of its doubling. Both grow with the
	// measured round trip, unless they are equal.
	Timeout, Max time.Duration
	// Need is the number of replicas whose BUSY puts off a retransmission: f+1. With 0 no probes are sent.
	Need int
	// Strict requires, in every round, a replica's confirmation that it holds the request before a retransmission is
	// deferred. It is for protocols that make progress although the replica that got the request is down. Without Strict,
	// every second confirmation may be missing, because a leader's answers queue behind its proposals.
	Strict bool
	// Reports means that replicas answer every probe (Progress.OnProbe). Silence then indicates that the network or the
	// replicas' inboxes are slower than the timeout, and more copies would only lengthen the queue. So the first two
	// rounds, and any round within four times the usual latency, may end without a retransmission. See also
	// Retry.inFlight and Retry.awaitsAnswer.
	Reports bool
	// Timer is the kind of the timer; its argument is the timestamp of the request.
	Timer uint32
	// Host is the budget of the client's process; nil gives the Retry its own.
	Host *Host
	// Early, if set, is an injection point that makes the timer fire after a quarter of its duration.
	Early *protocols.Point
}

// Retry decides when the client of a protocol retransmits its one open request, and to which replicas.
type Retry struct {
	cfg          Config
	env          protocols.Env
	points       *protocols.Points
	usualLatency time.Duration // smoothed time from sending a request to its result
	trip         roundTrip
	reports      []bool // whether each replica has ever answered a probe

	timestamp  uint64
	first      protocols.NodeID // recipient of the first copy; protocols.Nobody means all replicas
	began      protocols.Time
	sent       protocols.Time // time of the first copy or the last retransmission
	quietUntil protocols.Time // earliest next retransmission, set if the last copy was queued for long
	silent     bool           // see Unanswered
	timer      protocols.TimerID
	peers      []peer // by replica; empty until the request is late

	invokedAt    protocols.Time // earlier than began if the request has waited in another instance; see Backdate
	overdueRound int            // the first round whose probe was sent Config.Max after invokedAt, or 0

	// The request's share of the host's budget.
	probedAt  protocols.Time // time of the last probe
	turnEnd   protocols.Time // the request may probe until this time
	sampled   bool           // the request may probe once it has waited for half of Config.Max
	postponed bool           // the probe of the current round had to wait for a turn

	// The current round: a wait, with a probe in its middle.
	wait          time.Duration
	rest          time.Duration // the part of the wait that follows the probe; 0 once the probe is sent
	rounds        int           // number of rounds started
	answers, busy int
	held          bool // a replica has confirmed that it holds the request
	unconfirmed   bool // the previous round ended without such a confirmation
	refusals      int  // replicas whose queue was full
	full          bool // the round was lengthened because a queue was full
}

type peer struct {
	sent           protocols.Time // when the replica was last sent a copy, if hasCopy is set
	hasCopy        bool
	answered       bool // the replica has answered in this round
	copied, probed int  // rounds of the last retransmission and of the last answered probe
	final          int  // the last round in which the replica needed no copy
	refused        bool // the replica has refused the request in this round
}

// NewRetry returns the Retry of a client that has started in env.
func NewRetry(env protocols.Env, cfg Config) Retry {
	if cfg.Host == nil {
		cfg.Host = new(Host)
	}
	return Retry{cfg: cfg, env: env, points: protocols.PointsOf(env)}
}

// Start sets the timer for a request that has just been sent to one replica, or with protocols.Nobody to all of them.
// extra lengthens the minimum wait, for a large request.
func (r *Retry) Start(timestamp uint64, to protocols.NodeID, extra time.Duration) {
	now := r.env.Now()
	r.timestamp, r.first, r.began, r.sent, r.peers, r.unconfirmed = timestamp, to, now, now, r.peers[:0], false
	r.rounds, r.quietUntil, r.silent, r.invokedAt, r.overdueRound = 0, 0, false, now, 0
	r.turnEnd, r.sampled = 0, r.cfg.Host.requests%sampleEvery == 0
	r.cfg.Host.requests++
	r.wait = min(max(r.cfg.Timeout+extra, margin*r.usualLatency), r.maxWait())
	r.startRound(r.wait)
}

// Redirect records that the client itself has sent the request to another replica, and restarts the current wait.
func (r *Retry) Redirect(to protocols.NodeID) {
	r.env.CancelTimer(r.timer)
	r.first, r.sent, r.peers = to, r.env.Now(), r.peers[:0]
	r.startRound(r.wait)
}

// Backdate records that the request had already waited for d, in other instances, when Start was called. If d is
// Config.Max or more, reports of progress do not put off its first retransmission.
func (r *Retry) Backdate(d time.Duration) {
	if r.invokedAt = r.began.Add(-d); d >= r.maxWait() {
		r.Cancel()
		r.wait, r.rounds = r.cfg.Timeout, 0
		r.startRound(r.wait)
	}
}

// Cancel stops the timer of a request that has no result yet.
func (r *Retry) Cancel() {
	r.env.CancelTimer(r.timer)
	r.timer = 0
}

// Stop ends a request that has completed. If measure is set, its latency is used for later timeouts.
func (r *Retry) Stop(measure bool) {
	r.cfg.Host.completed(r, r.env.Now())
	r.Cancel()
	latency := r.env.Now().Sub(r.began)
	r.trip.estimate = min(r.trip.estimate, latency)
	if measure {
		// Count from the last retransmission. A leader that orders only retransmitted requests would otherwise lengthen
		// each timeout with the previous one.
		r.usualLatency = (r.usualLatency + r.env.Now().Sub(r.sent)) / 2
	}
}

// Unanswered reports whether a round of the current request has ended with fewer than Config.Need answers to its probe.
// With Config.Reports this means that the path to the replicas, or their inboxes, are congested or down.
func (r *Retry) Unanswered() bool { return r.silent }

// Starved reports whether the request has waited for Config.Max, and so many replicas have then reported a stall that
// the remaining ones cannot put off a retransmission.
func (r *Retry) Starved() bool {
	return r.overdueRound > 0 && r.rest == 0 && len(r.cfg.Replicas)-(r.answers-r.busy) < r.cfg.Need
}

// Round returns the number that the probe of the current round carries.
func (r *Retry) Round() uint32 { return uint32(r.rounds) }

// maxWait returns Config.Max, raised for a slow network.
func (r *Retry) maxWait() time.Duration { return Bound(r.cfg.Max, r.roundTrip()) }

// roundTrip returns the measured round trip, capped at Config.Max minus Config.Timeout.
func (r *Retry) roundTrip() time.Duration { return min(r.trip.estimate, r.cfg.Max-r.cfg.Timeout) }

// startRound starts a round of the given duration.
func (r *Retry) startRound(wait time.Duration) {
	if r.cfg.Early != nil && r.points.Hit(r.cfg.Early) {
		wait /= 4
	}
	r.rounds++
	r.rest, r.answers, r.busy, r.refusals, r.held, r.full = 0, 0, 0, 0, false, false
	for i := range r.peers {
		r.peers[i].answered, r.peers[i].refused = false, false
	}
	if r.cfg.Need > 0 {
		r.rest = wait / 2
	}
	delay := wait - r.rest
	fixedRounds := r.cfg.Reports && r.cfg.Timeout == r.cfg.Max
	if left := r.untilOverdue(); !fixedRounds && r.rest > 0 && r.overdueRound == 0 && left < wait {
		delay = max(left, 0)
	}
	r.timer, r.postponed = r.env.SetTimer(delay, r.cfg.Timer, r.timestamp), false
}

// untilOverdue returns the time until the request has waited for Config.Max. Replicas then compare its wait with those
// of other requests, so a probe is sent at that time.
func (r *Retry) untilOverdue() time.Duration { return r.maxWait() - r.env.Now().Sub(r.invokedAt) }

func (r *Retry) owns(t protocols.Timer) bool {
	return t.Kind == r.cfg.Timer && t.Arg == r.timestamp && r.timer != 0
}

// backOff begins the next round, which is twice as long.
func (r *Retry) backOff() {
	r.wait = backoff.Doubled(r.wait, 1, r.maxWait())
	r.startRound(backoff.Jitter(r.env.Rand(), r.wait))
}

// initPeers creates the table of peers. It runs lazily, because a request that is answered in time never needs the
// table.
func (r *Retry) initPeers() {
	if r.reports == nil {
		r.reports = make([]bool, len(r.cfg.Replicas))
	}
	for id := protocols.NodeID(len(r.peers)); int(id) < len(r.cfg.Replicas); id++ {
		r.peers = append(r.peers, peer{sent: r.sent, hasCopy: r.first == protocols.Nobody || r.first == id})
	}
}

// queued reports whether the last copy for a replica is still in the send queue. If the replica was sent no copy, it
// reports whether the queue holds a message as old as the request's first copy.
func (r *Retry) queued(id protocols.NodeID) bool {
	d := protocols.QueueDelay(r.env, id)
	return d > 0 && d >= r.env.Now().Sub(r.peers[id].sent)
}

// confirmed reports whether a replica has recently answered that it needs no copy.
func (r *Retry) confirmed(id protocols.NodeID) bool {
	final := r.peers[id].final
	return final > 0 && (final >= r.rounds-1 || r.cfg.Reports && final >= r.rounds-maxInFlight)
}

// inFlight reports whether the last retransmission to a replica may not have been handled yet: the replica has not
// answered a probe that followed it. A replica that has answered none may be of an older release. It gets copies at
// intervals that grow with the age of the request.
func (r *Retry) inFlight(id protocols.NodeID) bool {
	p, limit := &r.peers[id], maxInFlight*r.maxWait()
	if p.probed == 0 {
		limit = min(limit, 2*p.sent.Sub(r.began))
	}
	return r.cfg.Reports && p.copied > 0 && p.probed <= p.copied && r.env.Now().Sub(p.sent) < limit
}

// awaitsAnswer reports whether a replica that was sent a copy has yet to answer this round's probe, and is known to
// answer probes. Its answer is then late or it is down, and another copy helps in neither case.
func (r *Retry) awaitsAnswer(id protocols.NodeID) bool {
	p := &r.peers[id]
	return r.cfg.Reports && r.reports[id] && p.hasCopy && !p.answered && r.env.Now().Sub(p.sent) < max(maxDeferral*r.maxWait(), margin*r.usualLatency)
}

// congested reports whether copies for so many replicas are still queued that the client's own link must be the cause.
func (r *Retry) congested() bool {
	n := 0
	for _, id := range r.cfg.Replicas {
		if r.peers[id].hasCopy && r.queued(id) {
			n++
		}
	}
	return r.cfg.Need > 0 && n >= max(r.cfg.Need, 2)
}

// OnTimeout handles a timer, and returns the replicas to which the client must retransmit now. The result is a subset
// of to, and may be empty. It excludes replicas that have just confirmed an earlier copy, or for which a copy is still
// queued.
func (r *Retry) OnTimeout(t protocols.Timer, to protocols.Group) protocols.Group {
	if !r.owns(t) {
		return nil
	}
	r.initPeers()
	now := r.env.Now()
	if r.rest > 0 {
		r.sendProbe(now)
		return nil
	}
	r.silent, r.cfg.Host.stalled = r.silent || r.answers < r.cfg.Need, r.busy < r.cfg.Need
	if r.deferred(now) {
		r.backOff()
		return nil
	}
	all := to
	for _, id := range all {
		if r.confirmed(id) || r.inFlight(id) || r.awaitsAnswer(id) || r.queued(id) {
			to = to.Without(id)
		} else {
			r.peers[id].sent, r.peers[id].hasCopy, r.peers[id].copied, r.sent = now, true, r.rounds, now
		}
	}
	r.backOff()
	return to
}

// sendProbe sends the probe of the current round.
func (r *Retry) sendProbe(now protocols.Time) {
	if r.postponed { // catch up with the doublings that the request has skipped
		r.wait = max(r.wait, min(now.Sub(r.sent), r.maxWait()))
	}
	waited := min(now.Sub(r.began), r.wait)
	if r.cfg.Reports { // Max may be shorter than the transmission time of one request
		waited = max(waited, min(now.Sub(r.began), r.usualLatency))
	}
	if r.untilOverdue() <= 0 {
		waited, r.overdueRound = max(waited, r.maxWait()), cmp.Or(r.overdueRound, r.rounds)
	}
	r.probedAt = now
	r.trip.sent(now, r.Round(), len(r.cfg.Replicas))
	r.env.Multicast(r.cfg.Replicas, &Probe{Timestamp: r.timestamp, Waited: int64(waited), Round: r.Round()})
	r.timer, r.rest = r.env.SetTimer(r.rest, r.cfg.Timer, r.timestamp), 0
}

// deferred reports, at the end of a round, whether a retransmission would be useless.
func (r *Retry) deferred(now protocols.Time) bool {
	waited := now.Sub(r.sent)
	sending := r.first != protocols.Nobody && r.queued(r.first)
	if sending && now.Sub(r.began) < r.maxWait() { // copies for other replicas would only delay the first copy
		return true
	}
	if r.congested() {
		r.quietUntil = r.sent.Add(min(margin*waited, maxDeferral*r.maxWait()))
	}
	if now < r.quietUntil {
		return true
	}
	if r.cfg.Reports && r.answers < r.cfg.Need && r.rounds <= 2 && r.wait < r.maxWait() {
		return true
	}
	if now.Sub(r.began) < minTrips*r.roundTrip() {
		return true
	}
	if r.cfg.Reports && r.answers < r.cfg.Need && now.Sub(r.began) < min(margin*r.usualLatency, maxInFlight*r.maxWait()) {
		return true
	}
	confirmed := r.held || sending
	excused := confirmed || !r.cfg.Strict && !r.unconfirmed
	r.unconfirmed = !confirmed
	return r.cfg.Need > 0 && r.busy >= r.cfg.Need && excused && waited < r.deferralLimit()
}

// deferralLimit returns for how long reports of progress can put off a retransmission. A leader influences both the
// reports and the usual latency, so the range is narrow.
func (r *Retry) deferralLimit() time.Duration {
	switch bound := r.maxWait(); {
	case r.sent == r.began && r.began.Sub(r.invokedAt) >= bound:
		return 0
	case !r.cfg.Reports: // the client of a fast instance, whose next step is a costly abort
		return maxDeferral * bound
	case r.usualLatency > 0 && margin*r.usualLatency < bound:
		return bound
	default:
		return 2 * bound
	}
}

// OnBusy handles BUSY. It reports whether the client must send the unchanged request to that replica, because the
// replica should have it but does not. A replica gets at most one such copy per round.
func (r *Retry) OnBusy(from protocols.NodeID, m *Busy) bool {
	if r.timer == 0 || m.Timestamp != r.timestamp || !from.IsReplica() || int(from) >= len(r.cfg.Replicas) {
		return false
	}
	r.trip.answer(r.env.Now(), from, m.Round, r.cfg.Need)
	r.initPeers()
	p := &r.peers[from]
	if m.Full {
		// Back off only before the probe, and only if the request depends on the refusing replica, so that a faulty replica
		// can delay it by just one round. A request that was sent to all replicas needs f+1 refusals.
		if !p.refused {
			p.refused = true
			r.refusals++
		}
		if (from == r.first || r.first == protocols.Nobody && r.refusals >= r.cfg.Need) && !r.full && r.rest > 0 {
			r.env.CancelTimer(r.timer)
			r.backOff()
			r.full = true
		}
		return false
	}
	r.held, p.probed = r.held || m.Held, max(p.probed, int(m.Round))
	r.reports[from] = true
	if p.final = 0; m.Final {
		p.final = r.rounds
	}
	// An idle cluster also reports Stalled, so a leader that the client did not know gets its copy in any case.
	lost, newLeader := p.hasCopy && !m.Stalled && !p.answered, !p.hasCopy && m.Leads
	if invitation := m.Round == 0 && m.Leads && m.Stalled; !p.answered && !invitation {
		p.answered = true
		r.countAnswer(m)
	}
	if m.Held || !lost && !newLeader || r.inFlight(from) || r.queued(from) {
		return false
	}
	p.sent, p.hasCopy, p.copied = r.env.Now(), true, r.rounds
	return true
}

// countAnswer counts a replica's first answer in the current round.
func (r *Retry) countAnswer(m *Busy) {
	if r.answers++; !m.Stalled {
		r.busy++
	}
	if r.rounds == r.overdueRound && r.cfg.Reports && r.Starved() { // further answers cannot change the outcome
		r.env.CancelTimer(r.timer)
		r.timer = r.env.SetTimer(0, r.cfg.Timer, r.timestamp)
	}
}
