// SPDX-License-Identifier: Apache-2.0

package node

import (
	"slices"
	"sync"

	"github.com/edgebft/edgebft/internal/consensus/divergence"
	"github.com/edgebft/edgebft/protocols"
)

const maxRecentPanics = 64

// recentPanics tracks the requests that panicked when this replica executed them. "cluster status" compares them
// between replicas, because an idle cluster may not reach its next checkpoint for a long time.
type recentPanics struct {
	enabled bool // the replica has a custom application and a journal, so it reports its panics

	mu          sync.Mutex
	after, upTo uint64   // positions lists every panic in the range (after, upTo]
	positions   []uint64 // ascending
}

func (p *recentPanics) observe(ev *protocols.Event) {
	if !p.enabled {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case ev.Kind == protocols.EventExecuted:
		if ev.Index > p.upTo+1 {
			p.after = ev.Index - 1
		}
		p.upTo = ev.Index
	case ev.Kind == protocols.EventTransfer:
		p.after, p.upTo, p.positions = ev.Index, ev.Index, nil
	case ev.Kind == protocols.EventRolledBack:
		p.upTo, p.positions = ev.Index, slices.DeleteFunc(p.positions, func(at uint64) bool { return at > ev.Index })
	case ev.Note == divergence.NotePanicked:
		if i, found := slices.BinarySearch(p.positions, ev.Index); !found {
			p.positions = slices.Insert(p.positions, i, ev.Index)
		}
		if len(p.positions) > maxRecentPanics {
			p.after, p.positions = max(p.after, p.positions[0]), p.positions[1:]
		}
	}
}

func (p *recentPanics) report(st *State) {
	p.mu.Lock()
	defer p.mu.Unlock()
	st.Panics, st.PanicsAfter, st.PanicsUpTo = slices.Clone(p.positions), p.after, p.upTo
}
