// SPDX-License-Identifier: Apache-2.0

package netsim

import "github.com/edgebft/edgebft/protocols"

// DefaultBoundsEvery is the number of steps of a lane between two samples of its node's memory use (protocols.Bounded).
// A final sample is taken at the end of the run. Sampling suffices because the bounds concern tables that grow over
// time, so a violation persists.
const DefaultBoundsEvery = 1024

// enableBoundsChecks enables bounds checks for a lane that has just started, if its node declares memory bounds and a
// BoundObserver exists. Byzantine nodes are not checked.
func (s *Sim) enableBoundsChecks(l *lane) {
	l.boundedNode, l.stepsSinceBoundsCheck = nil, 0
	if len(s.observers.boundObservers) > 0 {
		l.boundedNode, _ = l.node.(protocols.Bounded)
	}
}

// checkBounds reports to observers each memory bound that a lane's node exceeds. at is the time of the report.
func (s *Sim) checkBounds(l *lane, at int64) {
	l.stepsSinceBoundsCheck = 0
	s.scratch.bounds = l.boundedNode.Bounds(s.scratch.bounds[:0])
	for i := range s.scratch.bounds {
		if s.scratch.bounds[i].Value <= s.scratch.bounds[i].Max {
			continue
		}
		for _, o := range s.observers.boundObservers {
			o.Exceeded(protocols.Time(at), s.endpoints[l.endpoint].id, s.scratch.bounds[i])
			if st, ok := o.(Stopper); ok {
				if why := st.Stopped(); why != "" {
					s.Stop(why)
				}
			}
		}
	}
}

// checkAllBounds checks the bounds of all running lanes at the end of the run.
func (s *Sim) checkAllBounds() {
	for _, p := range s.procs {
		for _, l := range p.lanes {
			if l.boundedNode != nil && !p.down {
				s.checkBounds(l, s.now)
			}
		}
	}
}
