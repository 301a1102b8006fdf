// SPDX-License-Identifier: Apache-2.0

package backoff

import (
	"maps"
	"time"
)

// Timer is an exponential backoff for callers that poll. Its methods take the current time as a duration since any
// fixed instant. The zero value is ready.
type Timer struct{ pause, pausedUntil time.Duration }

// Ready reports whether the last pause is over.
func (t *Timer) Ready(now time.Duration) bool { return t.pause == 0 || now >= t.pausedUntil }

// Pause begins a pause that is twice as long as the last one, within the given range, and returns its length.
func (t *Timer) Pause(now, shortest, longest time.Duration) time.Duration {
	t.pause = min(max(2*t.pause, shortest), longest)
	t.pausedUntil = now + t.pause
	return t.pause
}

const (
	// FreeRepeats is the number of exchanges without progress that [Repeats] allows before it imposes pauses. This
	// allowance covers lost replies, concurrent requests and restarts.
	FreeRepeats = 16

	minRepeatPause = time.Second
	maxRepeatPause = time.Minute
	// repeatIdleTimeout is the idle time after which a peer's count is reset.
	repeatIdleTimeout = 20 * time.Minute
	maxPeers          = 4096
)

// Repeats limits how often each peer can repeat a message exchange without making progress. The zero value is ready to
// use.
type Repeats[Peer comparable] struct{ peers map[Peer]repeatState }

type repeatState struct {
	Timer
	progress           uint64
	exchangeCount      int
	lastSeenAt         time.Duration
	refusedDuringPause bool // an exchange was refused during the current pause
}

// Allow reports whether an exchange with the peer may take place, and counts the exchange. If the parameter progress is
// higher than before, the peer's count of exchanges is reset. A peer must therefore not be able to raise that parameter
// indefinitely. warn is true for the first refusal of each pause.
func (r *Repeats[Peer]) Allow(now time.Duration, peer Peer, progress uint64) (ok, warn bool) {
	p, known := r.peers[peer]
	if !known && len(r.peers) >= maxPeers {
		maps.DeleteFunc(r.peers, func(_ Peer, p repeatState) bool { return p.Ready(now) })
	}
	if r.peers == nil || !known && len(r.peers) >= maxPeers {
		r.peers = make(map[Peer]repeatState)
	}
	if progress > p.progress || now-p.lastSeenAt > repeatIdleTimeout {
		p = repeatState{progress: progress}
	}
	if ok = p.Ready(now); ok {
		p.exchangeCount++
		if p.exchangeCount >= FreeRepeats {
			p.Pause(now, minRepeatPause, maxRepeatPause)
		}
	}
	warn = !ok && !p.refusedDuringPause
	p.lastSeenAt, p.refusedDuringPause = now, !ok
	r.peers[peer] = p
	return ok, warn
}
