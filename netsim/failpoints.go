// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"fmt"
	"hash/fnv"

	"github.com/edgebft/edgebft/protocols"
)

// PointPPM is the probability, in parts per million, that an enabled failpoint fires when it is reached. Exploration
// chooses the failpoints.
const PointPPM = 250_000

// lazyTail is the point of the simulated disk.
var lazyTail = protocols.Point{Name: "netsim/lazy-tail", Doc: "a sync skips trailing log records that were not required to be durable"}

// Points lists the failpoints of the simulator's own hosts.
func Points() []protocols.Point { return []protocols.Point{lazyTail} }

// PointStats holds the counters of a failpoint in a run.
type PointStats struct {
	Name string `json:"name"`
	// How often any node reached the failpoint, and how often it fired.
	Passes uint64 `json:"passes"`
	Fired  uint64 `json:"fired"`
}

// point is a point that is switched on.
type point struct {
	PointStats
	key    int32
	passes map[int32]uint64 // by endpoint
}

// switchOn prepares the points of the configuration.
func (s *Sim) switchOn(names []string) error {
	if len(names) == 0 {
		return nil
	}
	s.points = make(map[string]*point, len(names))
	for _, name := range names {
		if s.points[name] != nil {
			return fmt.Errorf("netsim: failpoint %q is enabled twice", name)
		}
		h := fnv.New32a()
		_, _ = h.Write([]byte(name)) // never fails
		s.points[name] = &point{PointStats: PointStats{Name: name}, key: int32(h.Sum32()), passes: make(map[int32]uint64)}
	}
	return nil
}

// pass counts a pass of a point by an endpoint and reports whether it fires.
func (s *Sim) pass(ep int32, at *protocols.Point) bool {
	p := s.points[at.Name]
	if p == nil {
		return false
	}
	p.Passes++
	p.passes[ep]++
	if !chance(s.draw(drawPass, ep, p.key, p.passes[ep]), PointPPM) {
		return false
	}
	p.Fired++
	return true
}

// Points implements protocols.PointEnv.
func (e *env) Points() *protocols.Points {
	if e.s.points == nil {
		return nil
	}
	return protocols.NewPoints(func(p *protocols.Point) bool { return e.s.pass(e.ep, p) })
}

// PointStats returns the counters of the enabled failpoints, in the order of Config.Points.
func (s *Sim) PointStats() []PointStats {
	var out []PointStats
	for _, name := range s.cfg.Points {
		out = append(out, s.points[name].PointStats)
	}
	return out
}

// coverAll puts what the lanes of a process have appended under the sync that begins.
func (s *Sim) coverAll(p *proc) {
	if len(p.lanes) == 1 {
		s.cover(p.lanes[0])
		return
	}
	forced, lazy := uint64(0), false
	for _, l := range p.lanes {
		g := &l.log
		for i := len(g.records) - 1; i >= 0 && !g.records[i].durable; i-- {
			if r := &g.records[i]; r.seq <= g.forced {
				forced = max(forced, r.order)
				break
			}
		}
	}
	for _, l := range p.lanes {
		g := &l.log
		g.covered = g.appended
		lazy = lazy || g.last(forced) < g.appended
	}
	if s.points != nil && lazy && forced > 0 && s.pass(p.lanes[0].ep, &lazyTail) {
		for _, l := range p.lanes {
			l.log.covered = l.log.last(forced)
		}
	}
}

// cover does so for a process with one lane.
func (s *Sim) cover(l *lane) {
	g := &l.log
	g.covered = g.appended
	if s.points != nil && g.appended > g.forced && g.forced > g.durable && s.pass(l.ep, &lazyTail) {
		g.covered = g.forced
	}
}
