// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// minQueueDelay is the smallest delay that QueueDelay reports. Shorter delays also occur on a healthy link.
const minQueueDelay = time.Millisecond

// writeHistory records how long a link's bytes have been waiting in its queue, its writer and the socket. It is guarded
// by link.mu.
type writeHistory struct {
	firstQueuedAt protocols.Time // when the first frame in the queue was added
	writing       bool
	recentBatches [32]writtenBatch // ring buffer; while "writing" is true, the newest batch is still being written
	batchCount    uint
}

// writtenBatch describes one batch that the writer took from the queue.
type writtenBatch struct {
	queuedAt protocols.Time
	bytes    int
}

// beginBatch records that the writer has taken the whole queue, which held the given number of bytes.
func (w *writeHistory) beginBatch(bytes int) {
	if w.writing = bytes > 0; w.writing {
		w.recentBatches[w.batchCount%uint(len(w.recentBatches))] = writtenBatch{w.firstQueuedAt, bytes}
		w.batchCount++
	}
}

// oldestUnsentTime returns the time at which the oldest untransmitted batch was queued, given the number of unsent
// bytes in the socket.
func (w *writeHistory) oldestUnsentTime(unsent int) (since protocols.Time, ok bool) {
	for back := uint(1); back <= min(w.batchCount, uint(len(w.recentBatches))); back++ {
		x := w.recentBatches[(w.batchCount-back)%uint(len(w.recentBatches))]
		if unsent <= 0 && (back > 1 || !w.writing) {
			break
		}
		since, ok, unsent = x.queuedAt, true, unsent-x.bytes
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
	since, ok := k.writeHistory.oldestUnsentTime(unsent)
	if !ok && len(k.queue) > 0 {
		since, ok = k.writeHistory.firstQueuedAt, true
	}
	if !ok || now.Sub(since) < minQueueDelay {
		return 0
	}
	return now.Sub(since)
}

// QueueDelay implements protocols.QueueEnv. It returns the longest delay among the traffic classes, because they all
// share one network path.
func (e *env) QueueDelay(to protocols.NodeID) (delay time.Duration) {
	now := e.lane.h.elapsed()
	for class := range protocols.NumClasses {
		if k := e.lane.h.existingLinkTo(to, class); k != nil {
			delay = max(delay, k.queueDelay(now))
		}
	}
	return delay
}
