// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// requestTracker records which instances have ordered each request.
//
// Invariant: openCount is the number of dispatched requests that the master has not ordered, and backupLead[k] is the
// number of requests that backup k has ordered and the master has not. Both count only entries of the requests map.
type requestTracker struct {
	requests   map[protocols.RequestKey]*trackedRequest
	openCount  int
	backupLead []int

	// pending lists the open requests, oldest first. Ordered requests are removed lazily.
	pending []protocols.RequestKey
	// awaitingBackups lists the requests that the master has ordered in this period. expiringRequests lists the
	// requests that it ordered in the previous period.
	awaitingBackups, expiringRequests []protocols.RequestKey

	doneRequests     requestSet // requests that are no longer tracked
	finishedByMaster requestSet // requests that the master has ordered or may skip as obsolete
}

// trackedRequest records the progress of one request through the instances.
type trackedRequest struct {
	start           protocols.Time // when the request was dispatched; until then, when it was first ordered
	dispatched      bool           // the request has been passed to the instances
	orderedBy       uint64         // bit k is set once instance k has ordered the request
	masterOrderedAt protocols.Time // when the master ordered the request
	// maxLatency is the time that the master may take to order the request. It is 0 until a backup has ordered the
	// request.
	maxLatency time.Duration
}

func (t *trackedRequest) masterOrdered() bool { return t.orderedBy&1 != 0 }

// overdue reports whether the request has waited longer than its latency limit (Λ). The limit applies only once a
// backup has ordered the request.
func (t *trackedRequest) overdue(now protocols.Time) bool {
	return t.maxLatency > 0 && now.Sub(t.start) > t.maxLatency
}

// decrementBackupLeads subtracts one from backupLead for each backup that has ordered the request. It is called when
// the request no longer waits for the master.
func (r *requestTracker) decrementBackupLeads(t *trackedRequest) {
	for k := range r.backupLead {
		if k > 0 && t.orderedBy&(1<<k) != 0 {
			r.backupLead[k]--
		}
	}
}

// remove stops tracking a request that all instances have ordered, or that they will never order.
func (r *requestTracker) remove(k protocols.RequestKey) {
	if t := r.requests[k]; t != nil {
		if !t.masterOrdered() {
			r.decrementBackupLeads(t)
			if t.dispatched {
				r.openCount--
			}
		}
		delete(r.requests, k)
	}
	r.doneRequests.add(k)
}

// expire stops tracking the requests that the master ordered in the previous period, so that a stalled backup holds no
// memory.
func (r *requestTracker) expire() {
	for _, k := range r.expiringRequests {
		if t := r.requests[k]; t != nil && t.masterOrdered() {
			r.remove(k)
		}
	}
	r.expiringRequests, r.awaitingBackups = r.awaitingBackups, r.expiringRequests[:0]
}
