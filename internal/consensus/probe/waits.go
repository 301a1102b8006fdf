// SPDX-License-Identifier: Apache-2.0

package probe

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

const (
	// recentWaits is the number of served requests whose waits are kept.
	recentWaits = 128
	// maxWaitRatio is the maximum ratio between the waits of requests in a fair queue.
	maxWaitRatio = 4
	// maxProbing bounds each of the two generations of waits.probing.
	maxProbing = 1 << 15
)

// waits tracks how long requests wait, as their probes reveal. The zero value is ready for use.
type waits struct {
	// probing holds each client's latest probed request. When the first map is full, it replaces the second.
	probing [2]map[protocols.NodeID]probedRequest
	recent  [recentWaits]time.Duration // ring of the waits of served requests; 0 for those without a probe
	count   uint64                     // requests served
}

type probedRequest struct {
	timestamp uint64
	sentAt    protocols.Time
}

// since returns how long a request has waited, or 0 if it has not been probed.
func (w *waits) since(now protocols.Time, k protocols.RequestKey) time.Duration {
	for _, generation := range w.probing {
		if r, ok := generation[k.Client]; ok && r.timestamp == k.Timestamp {
			return now.Sub(r.sentAt)
		}
	}
	return 0
}

// probed records a probe that claims the given wait, and returns how long the request has waited.
func (w *waits) probed(now protocols.Time, k protocols.RequestKey, claimed time.Duration) time.Duration {
	waited := max(w.since(now, k), claimed)
	if w.probing[0] == nil || len(w.probing[0]) == maxProbing {
		w.probing[0], w.probing[1] = make(map[protocols.NodeID]probedRequest), w.probing[0]
	}
	w.probing[0][k.Client] = probedRequest{k.Timestamp, now.Add(-waited)}
	return waited
}

func (w *waits) served(now protocols.Time, k protocols.RequestKey) {
	waited := w.since(now, k)
	if waited > 0 {
		delete(w.probing[0], k.Client)
	}
	w.recent[w.count%recentWaits] = waited
	w.count++
}

// common reports whether recently served requests have waited about as long. At least one of sampleEvery requests
// reports a long wait, and half of that share is required.
func (w *waits) common(waited time.Duration) bool {
	var similar uint64
	for _, d := range &w.recent {
		if d >= waited/maxWaitRatio {
			similar++
		}
	}
	return 2*sampleEvery*similar >= min(w.count, recentWaits)
}
