// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// queueGrain is the least delay that QueueDelay reports: a healthy link holds messages that long, too.
const queueGrain = time.Millisecond

// writeLog records since when the bytes of a link have waited, in its queue, its writer and the socket. It is guarded by
// the link.
type writeLog struct {
	queued  protocols.Time // when the first frame in the queue was added
	writing bool
	recent  [32]written // a ring; the writer works on the last one while writing is set
	count   uint
}

// written is what the writer took from the queue at once.
type written struct {
	since protocols.Time
	bytes int
}

// begin notes that the writer takes the queue, which has so many bytes.
func (w *writeLog) begin(bytes int) {
	if w.writing = bytes > 0; w.writing {
		w.recent[w.count%uint(len(w.recent))] = written{w.queued, bytes}
		w.count++
	}
}

// oldest returns since when the oldest byte waits that has not left, given how many are in the socket.
func (w *writeLog) oldest(unsent int) (since protocols.Time, ok bool) {
	for back := uint(1); back <= min(w.count, uint(len(w.recent))); back++ {
		x := w.recent[(w.count-back)%uint(len(w.recent))]
		if unsent <= 0 && (back > 1 || !w.writing) {
			break
		}
		since, ok, unsent = x.since, true, unsent-x.bytes
	}
	return since, ok
}

// queueDelay returns the age of the oldest message of a link that has not left.
func (k *link) queueDelay(now protocols.Time) time.Duration {
	k.mu.Lock()
	c := k.conn
	k.mu.Unlock()
	if c == nil {
		return 0
	}
	unsent := unsentBytes(c.net)
	k.mu.Lock()
	defer k.mu.Unlock()
	since, ok := k.writes.oldest(unsent)
	if !ok && len(k.queue) > 0 {
		since, ok = k.writes.queued, true
	}
	if !ok || now.Sub(since) < queueGrain {
		return 0
	}
	return now.Sub(since)
}

// QueueDelay implements protocols.QueueEnv: the longest delay of the traffic classes, which share the path.
func (e *env) QueueDelay(to protocols.NodeID) (delay time.Duration) {
	now := e.l.h.elapsed()
	for class := range protocols.NumClasses {
		if k := e.l.h.route(to, class); k != nil {
			delay = max(delay, k.queueDelay(now))
		}
	}
	return delay
}
