// SPDX-License-Identifier: Apache-2.0

package backoff

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// Pacer limits the batches of a leader whose uplink is the bottleneck. One large batch would occupy a thin link for
// longer than the other replicas wait for progress; several small ones take as long together, but each is progress. It
// has no effect while the link keeps up. The zero value is ready for use.
type Pacer struct {
	sent  [16]proposal // a ring
	count uint
	// rate is the estimate of the link, as so many bytes of proposals in so much time, and when it was made.
	bytes    int
	per      time.Duration
	measured protocols.Time
}

type proposal struct {
	at    protocols.Time
	bytes int
}

// FirstBatch is the bytes that a batch of a new leader should have until its first decision. It starts with a backlog
// and no estimate of its link, and the link may be why its predecessor failed.
const FirstBatch = 16 << 10

// estimateLife is for how many timeouts an estimate of the link's rate is used after the queue has drained.
const estimateLife = 8

// Sent notes a proposal of so many bytes.
func (p *Pacer) Sent(now protocols.Time, bytes int) {
	p.sent[p.count%uint(len(p.sent))] = proposal{now, bytes}
	p.count++
}

// Limit returns the bytes that the next batch may have, at most limit: what the link carries in a quarter of the
// timeout. A batch holds one request in any case. The f slowest peers are ignored, since they may be faulty.
func (p *Pacer) Limit(env protocols.Env, peers protocols.Group, f int, timeout time.Duration, limit int) int {
	now := env.Now()
	if delay := Congestion(env, peers, f, timeout/8); delay > 0 {
		// By Little's law the link carries about as much in the time that a message waits as is queued.
		queued := 0
		for _, x := range p.sent[:min(p.count, uint(len(p.sent)))] {
			if now.Sub(x.at) <= delay {
				queued += x.bytes
			}
		}
		if queued > 0 {
			p.bytes, p.per, p.measured = queued, delay, now
		}
	}
	if p.per == 0 || now.Sub(p.measured)/estimateLife > timeout {
		return limit
	}
	permille := int64(timeout / 4 / max(p.per/1000, 1))
	return int(min(int64(p.bytes)*min(permille, 1<<20)/1000, int64(limit)))
}

// Congestion returns the queue delay that more than f peers have, if it is at least threshold, and otherwise 0.
func Congestion(env protocols.Env, peers protocols.Group, f int, threshold time.Duration) time.Duration {
	var long []time.Duration
	for i, id := range peers {
		if len(long)+len(peers)-i <= f {
			return 0
		}
		if id == env.Self() {
			continue
		}
		if d := protocols.QueueDelay(env, id); d >= threshold {
			long = append(long, d)
		}
	}
	if len(long) <= f {
		return 0
	}
	slices.Sort(long)
	return long[len(long)-1-f]
}
