// SPDX-License-Identifier: Apache-2.0

package netsim

import "github.com/edgebft/edgebft/protocols"

// DefaultBoundsEvery is the number of steps of a lane between two samples of its node's memory use (protocols.Bounded).
// A final sample is taken at the end of the run. Sampling suffices because the bounds concern tables that grow over
// time, so a violation persists.
const DefaultBoundsEvery = 1024

// watchBounds finds out whether the node of a lane that has begun a life declares
// bounds, and whether an observer wants to know of breaches. Bounds of Byzantine nodes do not count.
func (s *Sim) watchBounds(l *lane) {
	l.bounded, l.unlooked = nil, 0
	if len(s.boundWatchers) > 0 {
		l.bounded, _ = l.node.(protocols.Bounded)
	}
}

// lookAtBounds tells observers of what a lane holds beyond its bounds after the step
// that began at a time.
func (s *Sim) lookAtBounds(l *lane, at int64) {
	l.unlooked = 0
	s.bounds = l.bounded.Bounds(s.bounds[:0])
	for i := range s.bounds {
		if s.bounds[i].Value <= s.bounds[i].Max {
			continue
		}
		for _, o := range s.boundWatchers {
			o.Exceeded(protocols.Time(at), s.eps[l.ep].id, s.bounds[i])
			if st, ok := o.(Stopper); ok {
				if why := st.Stopped(); why != "" {
					s.Stop(why)
				}
			}
		}
	}
}

// lastBounds looks at the bounds of all lanes once more.
func (s *Sim) lastBounds() {
	for _, p := range s.procs {
		for _, l := range p.lanes {
			if l.bounded != nil && !p.down {
				s.lookAtBounds(l, s.now)
			}
		}
	}
}
