// SPDX-License-Identifier: Apache-2.0

package probe

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

const (
	// In each process, one request out of every requestsPerWaitSample sends a probe after a long wait. These probes let
	// the replicas sample the clients' waiting times.
	requestsPerWaitSample = 8
	// probeTurnsPerMaxWait applies while no request of the host completes. It is the number of late requests that get a
	// turn (permission to probe) in each period of Config.Max.
	probeTurnsPerMaxWait = 4
	// probeTurnLengthFactor is the duration of a turn (a request's permission to probe), in multiples of Config.Max.
	probeTurnLengthFactor = 2
	// pollsPerMaxWait is the number of times per Config.Max that a postponed request checks whether it may probe.
	pollsPerMaxWait = 32
	// maxInstances bounds the number of protocol instances for which a process keeps a Host. A bound is needed because
	// each epoch adds at least one instance.
	maxInstances = 64
)

// Host limits the probes and retransmissions of all clients in one process, or in one client pool if the process has
// several pools. These clients share their connections, so one client's probe reveals as much as probes from all of
// them would. The zero value is ready for use.
type Host struct {
	// View is the latest view or protocol instance in which a request of this process has completed. Stopped is the
	// latest instance that is known to accept no more requests. The protocol's clients update both fields.
	View, Stopped uint64

	requestCount    uint64         // number of requests started so far
	probeTurnHolder *Retry         // the open request that most recently got permission to probe, or nil
	nextProbeTurnAt protocols.Time // earliest time at which another request may get permission to probe
	turnDelayedAt   protocols.Time // time of the last completion that set nextProbeTurnAt
	overtakenBefore protocols.Time // requests that were last sent before this time have been overtaken
	stalled         bool           // the latest probe found no progress, and no request has completed since
}

type hostsKey struct{}

// HostOf returns the Host that a client shares with the other clients of its process and protocol instance.
func HostOf(env protocols.Env, boot protocols.Boot) *Host {
	if boot.Shared == nil {
		return new(Host)
	}
	hosts, _ := boot.Shared[hostsKey{}].(map[string]*Host)
	h := hosts[env.Path()]
	if h == nil {
		if hosts == nil || len(hosts) == maxInstances {
			hosts = make(map[string]*Host)
			boot.Shared[hostsKey{}] = hosts
		}
		h = new(Host)
		hosts[env.Path()] = h
	}
	return h
}

// admitProbe reports whether a late request may send a probe now.
func (h *Host) admitProbe(r *Retry, now protocols.Time) bool {
	switch {
	case h.probeTurnHolder == r || now < r.mayProbeUntil || r.sentAt < h.overtakenBefore:
		return true
	case now >= h.nextTurnFor(r):
		h.probeTurnHolder, h.nextProbeTurnAt = r, now.Add(r.maxWait()/probeTurnsPerMaxWait)
	case r.reportsLongWait && !h.stalled && now.Sub(r.sentAt) >= r.cfg.Max/2:
		// This request probes only to report its waiting time, so one probe is normally enough. Let it keep probing if it
		// has waited far longer than usual, because the leader may then have slowed down.
		if r.usualLatency == 0 || now.Sub(r.sentAt) < timeoutFactor*r.usualLatency {
			r.reportsLongWait = false
			return true
		}
	default:
		return false
	}
	r.reportsLongWait, r.mayProbeUntil = false, now.Add(probeTurnLengthFactor*r.maxWait())
	return true
}

// nextTurnFor returns the earliest time at which r may get a turn. A completion delays the turn by half the timeout of
// the completed request, but by at most half of r's own limit. The completed request may belong to another protocol
// instance, in which a faulty leader has raised its timeout far above that limit.
func (h *Host) nextTurnFor(r *Retry) protocols.Time {
	if h.probeTurnHolder != nil {
		return h.nextProbeTurnAt
	}
	return min(h.nextProbeTurnAt, h.turnDelayedAt.Add(max(r.cfg.Timeout, r.maxWait())/2))
}

// recordCompletion records that r's request has completed. Like an acknowledgement in TCP, a completion restarts the
// host's timeout and reveals which earlier requests are lost.
func (h *Host) recordCompletion(r *Retry, now protocols.Time) {
	tolerance := min(now.Sub(r.sentAt), r.maxWait()/probeTurnsPerMaxWait)
	h.overtakenBefore, h.stalled = max(h.overtakenBefore, r.sentAt.Add(-tolerance)), false
	if h.probeTurnHolder == r && r.recoveredByProbe(now) { // the other waiting requests probably need a probe too
		h.overtakenBefore = max(h.overtakenBefore, r.probedAt)
	}
	if h.probeTurnHolder == nil || h.probeTurnHolder == r || h.probeTurnHolder.sentAt < h.overtakenBefore {
		h.probeTurnHolder, h.turnDelayedAt, h.nextProbeTurnAt = nil, now, now.Add(r.cfg.Timeout/2)
	}
}

// recoveredByProbe reports whether the last probe caused the result that arrives now. That is the case if:
//   - a replica repeated a lost reply,
//   - a replica asked for a lost request, or
//   - the client cancelled the Retry to act on the answers to the probe.
func (r *Retry) recoveredByProbe(now protocols.Time) bool {
	copied := slices.ContainsFunc(r.peers, func(p peer) bool { return p.resentRound == r.roundCount })
	return r.timer == 0 || r.waitAfterProbe == 0 &&
		(copied || r.answerCount < r.cfg.Need || now.Sub(r.probedAt) <= 2*r.rtt.estimate)
}

// Postpone delays a probe that is due if the [Host] does not allow it yet. It reports whether it consumed the timer t;
// if not, the caller passes t to OnTimeout. Until the backstop expires, a request is retransmitted only after a probe,
// so postponing probes also limits retransmissions.
func (r *Retry) Postpone(t protocols.Timer) bool {
	switch {
	case !r.ownsTimer(t) || r.isBackstopDue():
		return false
	case r.remainingDelay > 0: // the timer was set for the backstop, which a longer round trip has moved since
		r.setTimer(r.remainingDelay)
	case r.waitAfterProbe == 0 || r.cfg.Host.admitProbe(r, r.env.Now()):
		return false
	default:
		r.Hold()
	}
	return true
}

// Hold postpones the request's next probe. It sets a timer, after which the request asks the [Host] again for
// permission to probe.
func (r *Retry) Hold() {
	r.Cancel()
	now := r.env.Now()
	r.postponed = true
	// Align the timers of all postponed requests to the same period. The timers of older requests fire slightly earlier,
	// so that those requests are the first to ask the Host for permission to probe.
	period := max(r.cfg.Max/pollsPerMaxWait, time.Millisecond)
	next := (now.Sub(0) + period + period/2).Truncate(period) - min(now.Sub(r.invokedAt)/1024, period/4)
	if h := r.cfg.Host; h.probeTurnHolder == nil && h.nextTurnFor(r) > now {
		next = min(next, h.nextTurnFor(r).Sub(0))
	}
	r.setTimer(next - now.Sub(0))
}
