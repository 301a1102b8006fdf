// SPDX-License-Identifier: Apache-2.0

package kit

import (
	"time"

	"github.com/edgebft/edgebft/protocols/internal/slots"
)

// RoundTimeout returns how long to wait for a leader, with exponential backoff. The base value is the option
// "round_timeout", or eight round trips if that is longer. It is doubled the given number of times, up to the option
// "round_timeout_max".
func (r *Replica) RoundTimeout(doublings uint64) time.Duration {
	return r.base().RoundTimeout(doublings)
}

// RoundTrip returns the measured round-trip time including send queues, or 0 before the first measurement. Byzantine
// peers cannot raise it above the round-trip time to a correct peer.
func (r *Replica) RoundTrip() time.Duration { return r.base().RoundTrip() }

// Timer is a reusable one-shot timer.
type Timer struct {
	base     *slots.Base
	timer    slots.Timer
	kind     uint32
	duration func() time.Duration // nil if fixed
}

// NewTimer returns a stopped timer. When it expires, the kit calls onExpiry, if not nil, and then Protocol.Step.
// Timers are never freed, so create them in Spec.New.
func (r *Replica) NewTimer(onExpiry func()) *Timer {
	t := &Timer{base: r.base()}
	t.kind = slots.AddTimer(t.base, func() {
		if t.duration != nil && t.base.Extend(&t.timer, t.kind, t.duration) {
			return
		}
		if t.Stop(); onExpiry != nil {
			onExpiry()
		}
	})
	return t
}

// Start starts the timer unless it is running.
func (t *Timer) Start(d time.Duration) {
	if !t.Running() {
		t.duration = nil
		t.timer.Set(t.base.Env, d, t.kind)
	}
}

// StartAdaptive is like [Timer.Start], but for a duration that adapts to the network, such as [Replica.RoundTimeout].
// The duration is evaluated again on expiry, and the timer is extended if the duration has grown.
func (t *Timer) StartAdaptive(duration func() time.Duration) {
	if !t.Running() {
		t.Start(duration())
		t.duration = duration
	}
}

// Stop cancels the timer if it is running.
func (t *Timer) Stop() { t.timer.Stop(t.base.Env) }

// Running reports whether the timer was started and has neither expired nor been stopped.
func (t *Timer) Running() bool { return t.timer.Runs() }
