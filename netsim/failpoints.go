// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"fmt"
	"hash/fnv"

	"github.com/edgebft/edgebft/protocols"
)

// PointPPM is the probability, in parts per million, that an enabled failpoint fires when it is reached. Config.Points
// selects the enabled failpoints.
const PointPPM = 250_000

// lazyTailFailpoint is the failpoint of the simulated disk.
var lazyTailFailpoint = protocols.Point{
	Name: "netsim/lazy-tail", Doc: "a sync skips trailing log records that were not required to be durable",
}

// Points lists the failpoints of the simulator's own hosts.
func Points() []protocols.Point { return []protocols.Point{lazyTailFailpoint} }

// PointStats holds the counters of a failpoint in a run.
type PointStats struct {
	Name string `json:"name"`
	// Passes counts how often any node reached the failpoint, and Fired how often it fired.
	Passes uint64 `json:"passes"`
	Fired  uint64 `json:"fired"`
}

// failpoint is the state of an enabled failpoint.
type failpoint struct {
	PointStats
	nameHash       int32            // hash of the name, for random draws
	hitsByEndpoint map[int32]uint64 // how often each endpoint has reached the failpoint
}

// enableFailpoints enables the named failpoints.
func (s *Sim) enableFailpoints(names []string) error {
	if len(names) == 0 {
		return nil
	}
	s.failpoints = make(map[string]*failpoint, len(names))
	for _, name := range names {
		if s.failpoints[name] != nil {
			return fmt.Errorf("netsim: failpoint %q is enabled twice", name)
		}
		h := fnv.New32a()
		_, _ = h.Write([]byte(name)) // never fails
		s.failpoints[name] = &failpoint{
			PointStats: PointStats{Name: name}, nameHash: int32(h.Sum32()), hitsByEndpoint: make(map[int32]uint64),
		}
	}
	return nil
}

// hitFailpoint records that an endpoint has reached a failpoint, and reports whether the failpoint fires.
func (s *Sim) hitFailpoint(ep int32, at *protocols.Point) bool {
	p := s.failpoints[at.Name]
	if p == nil {
		return false
	}
	p.Passes++
	p.hitsByEndpoint[ep]++
	if !occursWithPPM(s.draw(drawFailpoint, ep, p.nameHash, p.hitsByEndpoint[ep]), PointPPM) {
		return false
	}
	p.Fired++
	return true
}

// Points implements protocols.PointEnv.
func (e *env) Points() *protocols.Points {
	if e.sim.failpoints == nil {
		return nil
	}
	return protocols.NewPoints(func(p *protocols.Point) bool { return e.sim.hitFailpoint(e.endpoint, p) })
}

// PointStats returns the counters of the enabled failpoints, in the order of Config.Points.
func (s *Sim) PointStats() []PointStats {
	var out []PointStats
	for _, name := range s.cfg.Points {
		out = append(out, s.failpoints[name].PointStats)
	}
	return out
}
