// SPDX-License-Identifier: Apache-2.0

package run

import (
	"sort"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/load"
)

// progressTracker tracks the executions, views and leaders of the correct replicas. It also tracks the unanswered
// operations of the ledger-time collector and of the agents that inject blocks into the gossip.
type progressTracker struct {
	executedCounts []int64  // requests executed for the first time
	maxIndex       []uint64 // highest index executed or adopted so far
	viewByReplica  []uint64
	faulty         []bool
	primary        protocols.NodeID
	seenViews      map[viewKey]bool
	// collectorID is the id of the ledger-time collector. unansweredAgentOps holds the unanswered operations that this
	// collector and the gossip agents invoked before loadEnd. These operations must be answered like those of any client.
	collectorID        protocols.NodeID
	loadEnd            protocols.Time
	unansweredAgentOps map[protocols.RequestKey]bool
}

type viewKey struct {
	path string
	view uint64
}

func newProgressTracker(n int, collector protocols.NodeID, until protocols.Time) *progressTracker {
	return &progressTracker{
		executedCounts: make([]int64, n), maxIndex: make([]uint64, n), viewByReplica: make([]uint64, n),
		faulty: make([]bool, n), seenViews: make(map[viewKey]bool),
		collectorID: collector, loadEnd: until, unansweredAgentOps: make(map[protocols.RequestKey]bool),
	}
}

// Observe implements protocols.Observer.
func (p *progressTracker) Observe(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	if node == p.collectorID || node.IsClient() && node >= scenario.FirstValidator {
		k := protocols.RequestKey{Client: node, Timestamp: ev.Timestamp}
		switch {
		case ev.Kind == protocols.EventInvoked && at < p.loadEnd:
			p.unansweredAgentOps[k] = true
		case ev.Kind == protocols.EventAccepted:
			delete(p.unansweredAgentOps, k)
		}
		return
	}
	if !node.IsReplica() || int(node) >= len(p.executedCounts) || p.faulty[node] {
		return
	}
	switch ev.Kind {
	case protocols.EventExecuted:
		if ev.Index > p.maxIndex[node] { // ignores re-execution after a restart
			p.maxIndex[node] = ev.Index
			p.executedCounts[node]++
		}
	case protocols.EventRolledBack:
		if ev.Index < p.maxIndex[node] {
			p.executedCounts[node] -= int64(p.maxIndex[node] - ev.Index)
			p.maxIndex[node] = ev.Index
		}
	case protocols.EventTransfer:
		p.maxIndex[node] = max(p.maxIndex[node], ev.Index)
	case protocols.EventNewView:
		if ev.Index > 0 {
			break
		}
		p.viewByReplica[node] = ev.View
		p.seenViews[viewKey{ev.Path, ev.View}] = true
		// Track the primary of the view that most correct replicas are in.
		views := append([]uint64(nil), p.viewByReplica...)
		sort.Slice(views, func(i, j int) bool { return views[i] < views[j] })
		if ev.View >= views[len(views)/2] {
			p.primary = ev.Peer
		}
	}
}

// Finish implements protocols.Observer.
func (p *progressTracker) Finish(protocols.Time) []protocols.Violation { return nil }

// clientProcess is the load generator of one client process.
type clientProcess struct {
	load.Load
	isByzantine bool // Byzantine: the run does not wait for its requests, and they are not measured
}
