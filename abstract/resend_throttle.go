// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"time"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/protocols"
)

// resendThrottle limits how often a message is resent to the other replicas.
type resendThrottle struct {
	interval              backoff.Interval
	sentAt, nextAllowedAt protocols.Time
}

// maxResendFactor bounds the interval between two retransmissions, in multiples of the resend interval.
const maxResendFactor = 32

// newResendThrottle returns a throttle that allows its first message after one resend interval.
func (x *Replica) newResendThrottle() resendThrottle {
	return resendThrottle{sentAt: x.env.Now(), nextAllowedAt: x.env.Now().Add(x.opt.resendInterval)}
}

// allow reports whether the message may be sent now, and if so records the transmission. The interval doubles with
// consecutive transmissions, and nothing is allowed while the previous copy is queued.
func (r *resendThrottle) allow(x *Replica) bool {
	now, limit := x.env.Now(), maxResendFactor*x.opt.resendInterval
	if now < r.nextAllowedAt || r.nextAllowedAt > 0 && x.congested(r.sentAt) {
		return false
	}
	if now.Sub(r.nextAllowedAt) > limit {
		r.interval.Reset()
	}
	r.sentAt, r.nextAllowedAt = now, now.Add(r.interval.Next(x.env.Rand(), x.opt.resendInterval, limit))
	return true
}

// resetBackoff allows the next message at most one interval after the previous one.
func (r *resendThrottle) resetBackoff(interval time.Duration) {
	r.interval.Reset()
	r.nextAllowedAt = min(r.nextAllowedAt, r.sentAt.Add(interval))
}

// congested reports whether messages sent at or before the given time are still queued for more than f replicas.
func (x *Replica) congested(since protocols.Time) bool {
	return backoff.Congestion(x.env, x.cfg.Replicas, x.cfg.F, max(x.env.Now().Sub(since), 1)) > 0
}
