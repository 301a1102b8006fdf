// SPDX-License-Identifier: Apache-2.0

package batcher

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

const (
	// WindowSize is the maximum number of batches in flight.
	WindowSize = 8
	// minOverlappingBatchSize is the minimum number of transactions in a batch that is sent while other batches are in
	// flight. A full batch is exempt. For fewer transactions, a request's messages and disk write cost more than the
	// overlap saves.
	minOverlappingBatchSize = 32
	// The protocol is considered stalled if nothing commits for stallFactor times the latency of the last request.
	stallFactor = 4
)

// Window is the batching policy of portals and device gateways. It tracks the requests in flight, and decides when the
// next request is sent and how large that request is. The zero value is an empty window.
type Window struct {
	// Instances lists the sub-protocols between which the protocol switches; see protocols.Entry.BaseInstances.
	Instances []string
	// LowLatency lets small batches overlap while few transactions are in flight.
	LowLatency bool
	// The field Forwarded is set if requests go through another node, which acts as the protocol's client and handles
	// failovers. That node may lose a request, so the window never makes one request wait for another.
	Forwarded bool

	inFlight       int            // number of transactions in flight
	peakInFlight   int            // recent maximum of inFlight; it decays with each commit
	view           uint64         // the latest view or instance that has committed a request
	viewReportedAt protocols.Time // when that view was first reported
	lastLatency    time.Duration  // latency of the last committed request
	isViewStable   bool           // set if the last committed request reported no view change
	lastProgressAt protocols.Time // when a request last committed, or entered the empty window
}

// InFlight returns the number of transactions in all requests in flight.
func (w *Window) InFlight() int { return w.inFlight }

// Sent records that a request with the given number of transactions was sent.
func (w *Window) Sent(now protocols.Time, count int) {
	if w.inFlight == 0 {
		w.lastProgressAt = now
	}
	w.inFlight += count
}

// Committed records that a request with the given number of transactions was committed in the given view or, in a
// composition, the given instance.
func (w *Window) Committed(now, sentAt protocols.Time, count int, view uint64) {
	w.peakInFlight = max(w.peakInFlight*15/16, w.inFlight)
	w.inFlight -= count
	w.isViewStable = view <= w.view || w.lastLatency == 0
	// Instance numbers normally only grow, but a reconfiguration restarts the numbering. A lower number is therefore
	// accepted if its request was sent after the current number was reported.
	if view > w.view || view < w.view && sentAt >= w.viewReportedAt && len(w.Instances) > 0 {
		w.view, w.viewReportedAt = view, now
	}
	w.lastLatency, w.lastProgressAt = now.Sub(sentAt), now
}

// allowsOverlap reports whether several requests may be in flight.
func (w *Window) allowsOverlap(now protocols.Time) bool {
	if w.Forwarded {
		return true
	}
	// During a failover, send the backlog through one client: each additional client would have to find the new leader by
	// itself.
	if !w.isViewStable || w.inFlight > 0 && now.Sub(w.lastProgressAt) > stallFactor*w.lastLatency {
		return false
	}
	// Replicas switch back to the Quorum protocol only if they see a single client, so requests must not overlap while
	// another instance is active.
	return !slices.Contains(w.Instances, "quorum") || w.Instances[(w.view-1)%uint64(len(w.Instances))] == "quorum"
}

// Backlog describes the transactions that wait for a Window.
type Backlog struct {
	Count int
	// Full is set if the waiting transactions have enough bytes to fill a request.
	Full bool
	// Senders is the number of protocol clients, and MaxBatch is the maximum number of transactions per request.
	Senders, MaxBatch int
}

// NextBatchSize returns how many transactions an idle sender may take now. It divides the waiting and in-flight
// transactions evenly among the senders, because one large batch among small batches would keep only one stage of the
// pipeline busy.
func (w *Window) NextBatchSize(now protocols.Time, b Backlog) int {
	overlap, load, smallest := w.allowsOverlap(now), b.Count+w.inFlight, minOverlappingBatchSize
	if w.LowLatency {
		// Size the batches for the recent peak load. Otherwise the first few transactions of a burst would occupy all
		// senders, and the rest of the burst would have to wait and then be sent all at once.
		load = max(load, w.peakInFlight)
		smallest = min(smallest, max(load/3, 1))
	}
	share := min(max(load/b.Senders, smallest), b.MaxBatch)
	switch {
	case w.inFlight > 0 && !w.Forwarded && (!overlap || b.Count < share && !b.Full):
		return 0
	case overlap && b.Count >= max(share, minOverlappingBatchSize)+minOverlappingBatchSize:
		return share
	}
	return min(b.Count, b.MaxBatch)
}
