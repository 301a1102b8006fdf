// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// drawReconfigurations draws membership changes. Each change does one of the following: it replaces one replica,
// replaces as many replicas as possible, adds replicas, removes replicas, or raises f.
func drawReconfigurations(s *scenario.Scenario, e *protocols.Entry, minCount int64, horizon time.Duration, d draw) *scenario.Membership {
	m := new(scenario.Membership)
	var members []int
	for i := range s.N {
		members = append(members, i)
	}
	next, f, at := s.N, s.F, time.Duration(0)
	for count := d.between(minCount, 4); count > 0; count-- {
		at += d.duration(time.Microsecond, (horizon-at)/2)
		join, leave, nextF := 0, 0, f
		switch n := len(members); d.IntN(6) {
		case 0, 1:
			join, leave = 1, 1
		case 2:
			join = int(d.between(1, 3))
		case 3:
			leave = min(int(d.between(1, 3)), n-e.Replicas(f))
		case 4: // tolerate one more fault
			if f < s.F+1 {
				nextF, join, leave = f+1, max(e.Replicas(f+1)-n, 1), int(d.between(0, 1))
				join += leave
			}
		default: // replace as many replicas as allowed
			leave = n - epoch.Stay(e.FaultModel, n, f, f)
			join = leave
		}
		maxLeave := len(members) - epoch.Stay(e.FaultModel, len(members), f, nextF)
		if maxLeave < 0 { // more replicas must join before f can be raised
			nextF, maxLeave = f, len(members)-epoch.Stay(e.FaultModel, len(members), f, f)
		}
		if leave = min(leave, maxLeave); join == 0 && leave <= 0 {
			join, leave = 1, min(1, maxLeave)
		}
		t := scenario.Turnover{At: strict.Duration(at), F: nextF}
		for range leave {
			i := d.IntN(len(members))
			t.Leave = append(t.Leave, replicaNode(members[i]))
			members = slices.Delete(members, i, i+1)
		}
		for range join {
			t.Join = append(t.Join, replicaNode(next))
			members, next = append(members, next), next+1
		}
		f = nextF
		m.Changes = append(m.Changes, t)
	}
	return m
}
