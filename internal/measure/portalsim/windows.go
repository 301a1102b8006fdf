// SPDX-License-Identifier: Apache-2.0

package portalsim

import (
	"time"

	"github.com/edgebft/edgebft/internal/contract/batcher"
	"github.com/edgebft/edgebft/protocols"
)

// Windows measures the windows of a simulation's portals. The zero value is ready to use.
type Windows struct {
	// Doubled gives each portal twice the bundles in flight of a deployed portal.
	Doubled bool

	batchers map[protocols.NodeID][]*batcher.Batcher // one for each incarnation of a portal
}

// Add includes a node that the function of [NewNodes] has returned, before that node starts. It ignores all nodes but
// the first of each portal.
func (w *Windows) Add(id protocols.NodeID, node protocols.Client) {
	p, ok := node.(*portal)
	if !ok {
		return
	}
	if w.Doubled {
		p.batcher.DoubleWindow()
	}
	if w.batchers == nil {
		w.batchers = make(map[protocols.NodeID][]*batcher.Batcher)
	}
	w.batchers[id] = append(w.batchers[id], p.batcher)
}

// FullTime returns how long transactions have waited behind the full window of the portal with the given first id.
func (w *Windows) FullTime(id protocols.NodeID) (total time.Duration) {
	for _, b := range w.batchers[id] {
		total += b.FullTime()
	}
	return total
}
