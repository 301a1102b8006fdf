// SPDX-License-Identifier: Apache-2.0

package run

import (
	"sort"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/load"
)

// progress tracks the executions, views and leaders of the correct replicas. It also tracks the unanswered requests of
// the ledger-time collector and of the agents that inject blocks into the gossip.
type progress struct {
	executed []int64  // requests executed for the first time
	maxIndex []uint64 // highest index executed or adopted so far
	view     []uint64
	faulty   []bool
	primary  protocols.NodeID
	views    map[viewKey]bool
	// openAgentOps holds the unanswered operations that the collector and the agents invoked before the time until. They
	// must be answered like any client's operations.
	collector    protocols.NodeID
	until        protocols.Time
	openAgentOps map[protocols.RequestKey]bool
}

type viewKey struct {
	path string
	view uint64
}

func newProgress(n int, collector protocols.NodeID, until protocols.Time) *progress {
	return &progress{
		executed: make([]int64, n), maxIndex: make([]uint64, n), view: make([]uint64, n), faulty: make([]bool, n), views: make(map[viewKey]bool),
		collector: collector, until: until, openAgentOps: make(map[protocols.RequestKey]bool),
	}
}

// Observe implements protocols.Observer.
func (p *progress) Observe(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	if node == p.collector || node.IsClient() && node >= scenario.FirstValidator {
		k := protocols.RequestKey{Client: node, Timestamp: ev.Timestamp}
		switch {
		case ev.Kind == protocols.EventInvoked && at < p.until:
			p.openAgentOps[k] = true
		case ev.Kind == protocols.EventAccepted:
			delete(p.openAgentOps, k)
		}
		return
	}
	if !node.IsReplica() || int(node) >= len(p.executed) || p.faulty[node] {
		return
	}
	switch ev.Kind {
	case protocols.EventExecuted:
		if ev.Index > p.maxIndex[node] { // ignores re-execution after a restart
			p.maxIndex[node] = ev.Index
			p.executed[node]++
		}
	case protocols.EventRolledBack:
		if ev.Index < p.maxIndex[node] {
			p.executed[node] -= int64(p.maxIndex[node] - ev.Index)
			p.maxIndex[node] = ev.Index
		}
	case protocols.EventTransfer:
		p.maxIndex[node] = max(p.maxIndex[node], ev.Index)
	case protocols.EventNewView:
		if ev.Index > 0 {
			break
		}
		p.view[node] = ev.View
		p.views[viewKey{ev.Path, ev.View}] = true
		// Track the primary of the view that most correct replicas are in.
		views := append([]uint64(nil), p.view...)
		sort.Slice(views, func(i, j int) bool { return views[i] < views[j] })
		if ev.View >= views[len(views)/2] {
			p.primary = ev.Peer
		}
	}
}

// Finish implements protocols.Observer.
func (p *progress) Finish(protocols.Time) []protocols.Violation { return nil }

// clientProcess is the load generator of one client process.
type clientProcess struct {
	load.Load
	ignored bool // Byzantine: the run does not wait for its requests, and they are not measured
}
