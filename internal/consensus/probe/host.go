// SPDX-License-Identifier: Apache-2.0

package probe

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

const (
	// sampleEvery is the sampling interval: one in this many of a host's requests reports a long wait.
	sampleEvery = 8
	// turnsPerMax is how many late requests of a host get a turn per Config.Max while none completes.
	turnsPerMax = 4
	// turnLength is the duration of a turn (a request's permission to probe), in multiples of Config.Max.
	turnLength = 2
	// pollsPerMax is how often per Config.Max a postponed request checks the budget.
	pollsPerMax = 32
	// maxPaths bounds the protocol instances for which a process keeps a Host. Each epoch adds at least one.
	maxPaths = 64
)

// Host is the recovery budget of one client process, or of one pool if a process has several. Its clients use
// the same connections, so one probe is as informative as a probe of each. The zero value is ready for use.
type Host struct {
	// View is the latest view or instance in which a request of the process has completed, and Stopped the latest
	// instance that is known to accept no more requests. The clients maintain both.
	View, Stopped uint64

	requests   uint64         // number of requests started so far
	holder     *Retry         // the request that got the latest turn, until it completes
	nextTurnAt protocols.Time // earliest time of the next turn
	overtaken  protocols.Time // requests that were last sent before this time have been overtaken
	stalled    bool           // the latest probe found no progress, and no request has completed since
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
		if hosts == nil || len(hosts) == maxPaths {
			hosts = make(map[string]*Host)
			boot.Shared[hostsKey{}] = hosts
		}
		h = new(Host)
		hosts[env.Path()] = h
	}
	return h
}

// admit reports whether a late request may send a probe now.
func (h *Host) admit(r *Retry, now protocols.Time) bool {
	switch {
	case h.holder == r || now < r.turnEnd || r.sent < h.overtaken:
		return true
	case now >= h.nextTurnAt:
		h.holder, h.nextTurnAt = r, now.Add(r.maxWait()/turnsPerMax)
	case r.sampled && !h.stalled && now.Sub(r.sent) >= r.cfg.Max/2:
		// One probe reports the wait. Only a wait far above the usual one needs a turn, to expose a slowed leader.
		if r.usualLatency == 0 || now.Sub(r.sent) < margin*r.usualLatency {
			r.sampled = false
			return true
		}
	default:
		return false
	}
	r.sampled, r.turnEnd = false, now.Add(turnLength*r.maxWait())
	return true
}

// completed records a result. Like an acknowledgement in TCP, it restarts the host's timeout and reveals which earlier
// requests are lost.
func (h *Host) completed(r *Retry, now protocols.Time) {
	tolerance := min(now.Sub(r.sent), r.maxWait()/turnsPerMax)
	h.overtaken, h.stalled = max(h.overtaken, r.sent.Add(-tolerance)), false
	if h.holder == r && r.recoveredByProbe(now) { // the other waiting requests probably need a probe too
		h.overtaken = max(h.overtaken, r.probedAt)
	}
	if h.holder == nil || h.holder == r || h.holder.sent < h.overtaken {
		h.holder, h.nextTurnAt = nil, now.Add(r.cfg.Timeout/2)
	}
}

// recoveredByProbe reports whether a result that arrives now is due to the last probe: a replica has repeated a lost
// reply or asked for a lost request, or the client has cancelled the Retry to act on the answers.
func (r *Retry) recoveredByProbe(now protocols.Time) bool {
	copied := slices.ContainsFunc(r.peers, func(p peer) bool { return p.copied == r.rounds })
	return r.timer == 0 || r.rest == 0 && (copied || r.answers < r.cfg.Need || now.Sub(r.probedAt) <= 2*r.trip.estimate)
}

// Postpone handles a timer instead of OnTimeout if a probe is due but the host's budget does not allow it. It reports
// whether it handled the timer. A request is retransmitted only after a probe, so this limits retransmissions too.
func (r *Retry) Postpone(t protocols.Timer) bool {
	if !r.owns(t) || r.rest == 0 || r.cfg.Host.admit(r, r.env.Now()) {
		return false
	}
	r.Hold()
	return true
}

// Hold replaces the timer of the next probe with the host's next check of postponed requests.
func (r *Retry) Hold() {
	r.Cancel()
	now := r.env.Now()
	r.postponed = true
	// All postponed requests of a host recheck the budget just before a common instant, oldest first.
	period := max(r.cfg.Max/pollsPerMax, time.Millisecond)
	next := (now.Sub(0) + period + period/2).Truncate(period) - min(now.Sub(r.invokedAt)/1024, period/4)
	if h := r.cfg.Host; h.holder == nil && h.nextTurnAt > now {
		next = min(next, h.nextTurnAt.Sub(0))
	}
	r.timer = r.env.SetTimer(next-now.Sub(0), r.cfg.Timer, r.timestamp)
}
