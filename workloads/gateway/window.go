// SPDX-License-Identifier: Apache-2.0

package gateway

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

const (
	// windowSize is the number of requests that a gateway may have in flight with Options.Edge.
	windowSize = 8
	// minOverlappingBatch is the smallest batch that is sent while another is in flight, unless it is full. For fewer
	// transactions, the messages and the disk write of a request cost more than the overlap saves.
	minOverlappingBatch = 32
	// stallFactor is the multiple of the last request's latency after which the protocol is considered stalled.
	stallFactor = 4
)

// window tracks a gateway's requests in flight.
type window struct {
	instances []string // the kinds of instance of an Abstract composition; empty for other protocols

	questions  int            // in all requests in flight
	view       uint64         // the highest view or instance that has committed a request
	latency    time.Duration  // of the last committed request
	steady     bool           // a request has committed, and the last one did not report a new view
	progressAt protocols.Time // when a request last committed, or entered the empty window
}

func (w *window) add(s *sender, now protocols.Time) {
	if w.questions == 0 {
		w.progressAt = now
	}
	w.questions, s.sentAt = w.questions+len(s.batch), now
}

func (w *window) remove(s *sender, now protocols.Time, view uint64) {
	w.questions -= len(s.batch)
	w.steady = view <= w.view || w.latency == 0
	w.view, w.latency, w.progressAt = max(w.view, view), now.Sub(s.sentAt), now
}

// allowsOverlap reports whether several requests may be in flight.
func (w *window) allowsOverlap(now protocols.Time) bool {
	// Each further client would have to find the next leader by itself, so the backlog of a failover uses only one.
	if !w.steady || w.questions > 0 && now.Sub(w.progressAt) > stallFactor*w.latency {
		return false
	}
	// Replicas return to Quorum only if they see a single client.
	return !slices.Contains(w.instances, "quorum") || w.instances[(w.view-1)%uint64(len(w.instances))] == "quorum"
}

// nextBatchSize returns how many questions an idle sender may take from the queue now. It divides all open questions
// evenly among the senders, because one large batch among small ones would occupy only one stage of the pipeline.
func (g *Gateway) nextBatchSize() int {
	queued, inFlight := len(g.queue), g.window.questions
	overlap := g.window.allowsOverlap(g.env.Now())
	share := min(max((queued+inFlight)/len(g.senders), minOverlappingBatch), g.cfg.Batch)
	switch {
	case inFlight > 0 && (!overlap || queued < share && g.bytes < MaxBytes):
		return 0
	case overlap && queued >= share+minOverlappingBatch:
		return share
	}
	return min(queued, g.cfg.Batch)
}
