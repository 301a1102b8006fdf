// SPDX-License-Identifier: Apache-2.0

package probe

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

const (
	// waitHistorySize is the number of served requests whose waiting times are kept.
	waitHistorySize = 128
	// maxWaitRatio is the maximum ratio between the waiting times of two requests in a fair queue.
	maxWaitRatio = 4
	// maxProbingClients is the maximum size of each of the two maps in waitTracker.probedRequests.
	maxProbingClients = 1 << 15
)

// waitTracker uses the clients' probes to track how long requests wait to be served. The zero value is ready for use.
type waitTracker struct {
	// probedRequests maps each client to the last request that it probed. New entries go into the first map. When the
	// first map is full, it replaces the second.
	probedRequests [2]map[protocols.NodeID]probedRequest
	recentWaits    [waitHistorySize]time.Duration // ring buffer of served requests' waiting times; 0 if not probed
	servedCount    uint64                         // requests served
}

type probedRequest struct {
	timestamp uint64
	sentAt    protocols.Time
}

// waitOf returns how long a request has waited, or 0 if it has not been probed.
func (w *waitTracker) waitOf(now protocols.Time, k protocols.RequestKey) time.Duration {
	for _, generation := range w.probedRequests {
		if r, ok := generation[k.Client]; ok && r.timestamp == k.Timestamp {
			return now.Sub(r.sentAt)
		}
	}
	return 0
}

// recordProbe records a probe in which the client reports the given waiting time, and returns how long the request has
// waited.
func (w *waitTracker) recordProbe(now protocols.Time, k protocols.RequestKey, claimed time.Duration) time.Duration {
	waited := max(w.waitOf(now, k), claimed)
	if w.probedRequests[0] == nil || len(w.probedRequests[0]) == maxProbingClients {
		w.probedRequests[0], w.probedRequests[1] = make(map[protocols.NodeID]probedRequest), w.probedRequests[0]
	}
	w.probedRequests[0][k.Client] = probedRequest{k.Timestamp, now.Add(-waited)}
	return waited
}

func (w *waitTracker) recordServed(now protocols.Time, k protocols.RequestKey) {
	waited := w.waitOf(now, k)
	if waited > 0 {
		delete(w.probedRequests[0], k.Client)
	}
	w.recentWaits[w.servedCount%waitHistorySize] = waited
	w.servedCount++
}

// isCommonWait reports whether the given waiting time is normal for the current queue. It counts the recently served
// requests that waited at least waited/maxWaitRatio.
//
// Only one in requestsPerWaitSample requests is certain to report its waiting time. The wait is therefore considered
// normal if at least one in 2*requestsPerWaitSample of the recently served requests was counted.
func (w *waitTracker) isCommonWait(waited time.Duration) bool {
	var similar uint64
	for _, d := range &w.recentWaits {
		if d >= waited/maxWaitRatio {
			similar++
		}
	}
	return 2*requestsPerWaitSample*similar >= min(w.servedCount, waitHistorySize)
}
