// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// minQueueDelay is the smallest delay that QueueDelay reports. Shorter delays also occur on a healthy link.
const minQueueDelay = time.Millisecond

// writeLog records how long a link's bytes have been waiting in its queue, its writer and the socket. It is guarded by
// link.mu.
type writeLog struct {
	queued  protocols.Time // when the first frame in the queue was added
	writing bool
	recent  [32]written // a ring; the writer works on the last one while writing is set
	count   uint
}

// written describes one batch that the writer took from the queue.
type written struct {
	since protocols.Time
	bytes int
}

// begin records that the writer has taken the whole queue, which held the given number of bytes.
func (w *writeLog) begin(bytes int) {
	if w.writing = bytes > 0; w.writing {
		w.recent[w.count%uint(len(w.recent))] = written{w.queued, bytes}
		w.count++
	}
}

// oldest returns the time at which the oldest untransmitted batch was queued, given the number of unsent bytes in the
// socket.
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

// queueDelay returns the age of the link's oldest untransmitted message.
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
	if !ok || now.Sub(since) < minQueueDelay {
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
