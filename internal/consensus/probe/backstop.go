// SPDX-License-Identifier: Apache-2.0

package probe

import (
	"math"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// This file holds the one rule on which a client's liveness rests; see "The backstop" in the package comment.

// The deadlines of the backstop, in multiples of the limit that [Bound] returns.
const (
	// retransmitFactor is the period at which an open request is sent to all replicas.
	retransmitFactor = 4
	// repairFactor replaces retransmitFactor with Config.FirstCopySuffices. A retransmission then only repairs a loss,
	// and behind a long queue it would take the bandwidth that serves the queue.
	repairFactor = 8
	// AbortFactor is the age at which a request aborts a fast instance of package abstract. An abort costs more than a
	// retransmission, so it comes later.
	AbortFactor = 8
)

// untilBackstop returns the time left until the backstop expires. Neither answers nor other requests affect it, except
// through the round trip in maxWait.
func (r *Retry) untilBackstop() time.Duration {
	factor := time.Duration(retransmitFactor)
	switch {
	case r.cfg.UntilBackstop != nil:
		return r.cfg.UntilBackstop()
	case r.cfg.Need == 0: // without probes, every timeout leads to a retransmission
		return math.MaxInt64
	case r.cfg.FirstCopySuffices:
		factor = repairFactor
	}
	return factor*r.maxWait() - r.env.Now().Sub(r.backstopStartedAt)
}

// setTimer sets the request's only timer. It fires after the delay or when the backstop expires, whichever is first.
func (r *Retry) setTimer(delay time.Duration) {
	shortened := min(delay, max(r.untilBackstop(), 0))
	r.timer, r.remainingDelay = r.env.SetTimer(shortened, r.cfg.Timer, r.timestamp), delay-shortened
}

func (r *Retry) isBackstopDue() bool { return r.cfg.UntilBackstop == nil && r.untilBackstop() <= 0 }

// fireBackstop starts the next period of the backstop, and returns the replicas that must get the request. It omits a
// replica only if the last copy for it is still in the local send queue, or if that queue is a whole period long.
func (r *Retry) fireBackstop(now protocols.Time) protocols.Group {
	to := r.cfg.Replicas
	for _, id := range r.cfg.Replicas {
		if r.peers[id].hasCopy && r.isCopyQueued(id) || protocols.QueueDelay(r.env, id) >= now.Sub(r.backstopStartedAt) {
			to = to.Without(id)
		} else {
			r.recordRetransmission(id, now)
		}
	}
	r.backstopStartedAt = now
	r.setTimer(r.remainingDelay) // the current round continues
	return to
}
