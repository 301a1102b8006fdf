// SPDX-License-Identifier: Apache-2.0

package followers

import (
	"fmt"
	"sort"
	"time"

	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/protocols"
)

const invariantFreshness = "freshness"

// acknowledgements tracks the highest position in the total order whose result a client has accepted, and records when
// that position rose.
type acknowledgements struct {
	// requestPositions holds the lowest position at which a replica has executed each invoked request, or 0.
	requestPositions map[protocols.RequestKey]uint64
	highWaterMarks   []acknowledgement // ascending
}

type acknowledgement struct {
	at       protocols.Time
	position uint64
}

// observe processes an event of a correct node.
func (a *acknowledgements) observe(at protocols.Time, node protocols.NodeID, e *protocols.Event) {
	switch key := (protocols.RequestKey{Client: node, Timestamp: e.Timestamp}); e.Kind {
	case protocols.EventInvoked:
		if a.requestPositions == nil {
			a.requestPositions = make(map[protocols.RequestKey]uint64)
		}
		a.requestPositions[key] = 0
	case protocols.EventExecuted:
		key.Client = e.Client
		if position, ok := a.requestPositions[key]; ok && (position == 0 || e.Index < position) {
			a.requestPositions[key] = e.Index
		}
	case protocols.EventAccepted:
		if n := len(a.highWaterMarks); n == 0 || a.requestPositions[key] > a.highWaterMarks[n-1].position {
			a.highWaterMarks = append(a.highWaterMarks, acknowledgement{at, a.requestPositions[key]})
		}
		delete(a.requestPositions, key)
	}
}

// checkFreshness verifies a member's claim that its state was current at f.Vouched: the state must include every
// operation that was acknowledged before that time.
func (g *Group) checkFreshness(m *member, f follow.Freshness) {
	if !f.Proved || f.Vouched == m.lastCheckedFreshness {
		return
	}
	m.lastCheckedFreshness = f.Vouched
	list, applied := g.acknowledgements.highWaterMarks, m.Certificate().Applied
	i := sort.Search(len(list), func(i int) bool { return list[i].position > applied })
	if i < len(list) && list[i].at < f.Vouched {
		g.recordViolation(invariantFreshness, m.env.Now(), m.env.Self(), fmt.Sprintf(
			"state %d passes as current at %v, but operation %d was acknowledged at %v",
			applied, time.Duration(f.Vouched), list[i].position, time.Duration(list[i].at)))
	}
}
