// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"time"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/protocols"
)

// resendThrottle limits how often a message is resent to the other replicas.
type resendThrottle struct {
	interval       backoff.Interval
	sentAt, nextAt protocols.Time
}

// maxResendFactor bounds the interval between two retransmissions, in multiples of the option resend.
const maxResendFactor = 32

// newResendThrottle returns a throttle that allows its first message after one resend interval.
func (x *Replica) newResendThrottle() resendThrottle {
	return resendThrottle{sentAt: x.env.Now(), nextAt: x.env.Now().Add(x.opt.resend)}
}

// allow reports whether the message may be sent now, and if so records the transmission. The interval doubles with
// consecutive transmissions, and nothing is allowed while the previous copy is queued.
func (r *resendThrottle) allow(x *Replica) bool {
	now, limit := x.env.Now(), maxResendFactor*x.opt.resend
	if now < r.nextAt || r.nextAt > 0 && x.congested(r.sentAt) {
		return false
	}
	if now.Sub(r.nextAt) > limit {
		r.interval.Reset()
	}
	r.sentAt, r.nextAt = now, now.Add(r.interval.Next(x.env.Rand(), x.opt.resend, limit))
	return true
}

// resetBackoff allows the next message at most one interval after the previous one.
func (r *resendThrottle) resetBackoff(interval time.Duration) {
	r.interval.Reset()
	r.nextAt = min(r.nextAt, r.sentAt.Add(interval))
}

// congested reports whether messages sent at or before since are still queued for more than f replicas.
func (x *Replica) congested(since protocols.Time) bool {
	return backoff.Congestion(x.env, x.cfg.Replicas, x.cfg.F, max(x.env.Now().Sub(since), 1)) > 0
}
