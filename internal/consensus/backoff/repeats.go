// SPDX-License-Identifier: Apache-2.0

package backoff

import (
	"maps"
	"time"
)

// Timer is an exponential backoff for callers that poll. Its times are durations since any fixed instant. The zero
// value is ready.
type Timer struct{ pause, until time.Duration }

// Ready reports whether the last pause is over.
func (t *Timer) Ready(now time.Duration) bool { return t.pause == 0 || now >= t.until }

// Pause begins a pause that is twice as long as the last one, within the given range, and returns its length.
func (t *Timer) Pause(now, shortest, longest time.Duration) time.Duration {
	t.pause = min(max(2*t.pause, shortest), longest)
	t.until = now + t.pause
	return t.pause
}

const (
	// FreeRepeats is the number of exchanges without progress that Repeats allows at once. It covers lost replies,
	// concurrent requests and restarts.
	FreeRepeats = 16

	minRepeatPause = time.Second
	maxRepeatPause = time.Minute
	// repeatIdleTimeout is the idle time after which a peer's count is reset.
	repeatIdleTimeout = 20 * time.Minute
	maxPeers          = 4096
)

// Repeats limits how often each peer can repeat an exchange without progress. The zero value is ready to use.
type Repeats[Peer comparable] struct{ peers map[Peer]repeat }

type repeat struct {
	Timer
	progress uint64
	count    int
	last     time.Duration
	refused  bool // an exchange was refused during the current pause
}

// Allow reports whether an exchange may take place, and counts it. A higher progress than before resets the peer's
// count, so peers must be unable to raise it indefinitely. warn is true for the first refusal of each pause.
func (r *Repeats[Peer]) Allow(now time.Duration, peer Peer, progress uint64) (ok, warn bool) {
	p, known := r.peers[peer]
	if !known && len(r.peers) >= maxPeers {
		maps.DeleteFunc(r.peers, func(_ Peer, p repeat) bool { return p.Ready(now) })
	}
	if r.peers == nil || !known && len(r.peers) >= maxPeers {
		r.peers = make(map[Peer]repeat)
	}
	if progress > p.progress || now-p.last > repeatIdleTimeout {
		p = repeat{progress: progress}
	}
	if ok = p.Ready(now); ok {
		if p.count++; p.count >= FreeRepeats {
			p.Pause(now, minRepeatPause, maxRepeatPause)
		}
	}
	warn = !ok && !p.refused
	p.last, p.refused = now, !ok
	r.peers[peer] = p
	return ok, warn
}
