// SPDX-License-Identifier: Apache-2.0

package node

import (
	"slices"
	"sync"

	"github.com/edgebft/edgebft/internal/consensus/divergence"
	"github.com/edgebft/edgebft/protocols"
)

const maxRecentPanics = 64

// recentPanics tracks the requests that panicked when this replica executed them. The command "cluster status" compares
// these lists to detect diverged replicas. Checkpoints also reveal a divergence, but an idle cluster may not reach its
// next checkpoint for a long time.
type recentPanics struct {
	enabled bool // the replica has a custom application and a journal, so it reports its panics

	mu                          sync.Mutex
	completeAfter, completeUpTo uint64   // the field positions lists every panic in (completeAfter, completeUpTo]
	positions                   []uint64 // ascending
}

func (p *recentPanics) observe(ev *protocols.Event) {
	if !p.enabled {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case ev.Kind == protocols.EventExecuted:
		if ev.Index > p.completeUpTo+1 {
			p.completeAfter = ev.Index - 1
		}
		p.completeUpTo = ev.Index
	case ev.Kind == protocols.EventTransfer:
		p.completeAfter, p.completeUpTo, p.positions = ev.Index, ev.Index, nil
	case ev.Kind == protocols.EventRolledBack:
		p.completeUpTo, p.positions = ev.Index, slices.DeleteFunc(p.positions, func(at uint64) bool { return at > ev.Index })
	case ev.Note == divergence.NotePanicked:
		if i, found := slices.BinarySearch(p.positions, ev.Index); !found {
			p.positions = slices.Insert(p.positions, i, ev.Index)
		}
		if len(p.positions) > maxRecentPanics {
			p.completeAfter, p.positions = max(p.completeAfter, p.positions[0]), p.positions[1:]
		}
	}
}

func (p *recentPanics) copyToStatus(st *State) {
	p.mu.Lock()
	defer p.mu.Unlock()
	st.Panics, st.PanicsAfter, st.PanicsUpTo = slices.Clone(p.positions), p.completeAfter, p.completeUpTo
}
