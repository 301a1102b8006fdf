// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"fmt"
	"slices"
	"sort"

	"github.com/edgebft/edgebft/internal/base/jitter"
	"github.com/edgebft/edgebft/netsim/topology"
)

// pathTable holds the paths between all places, indexed by source*places + destination. It is immutable after load.
type pathTable struct {
	initialPaths []pathInfo
	placeCount   int
	maxDelay     int64         // longest delay of any path at any time, including jitter
	phases       [][]pathPhase // changes of each path in time order; nil if no path changes
}

// pathInfo is a path of the topology with the values derived from it.
type pathInfo struct {
	topology.Path
	medianDelay   int64
	jitterProcess jitter.Process
}

func newPathInfo(p topology.Path) pathInfo {
	info := pathInfo{Path: p, medianDelay: p.Quantile(500_000)}
	if p.Jitter != nil {
		info.jitterProcess = jitter.New(p.Jitter)
	}
	return info
}

// pathPhase holds the properties that a path has from a given time until its next change.
type pathPhase struct {
	startTime int64
	path      pathInfo
}

// load copies the paths of the topology and their changes.
func (table *pathTable) load(t *topology.Topology) {
	derive := func(p topology.Path) pathInfo {
		table.maxDelay = max(table.maxDelay, p.Quantile(1_000_000))
		return newPathInfo(p)
	}
	table.placeCount = len(t.Places)
	for _, row := range t.Paths {
		for _, p := range row {
			table.initialPaths = append(table.initialPaths, derive(p))
		}
	}
	if len(t.Changes) == 0 {
		return
	}
	table.phases = make([][]pathPhase, len(table.initialPaths))
	for _, c := range t.Changes {
		at := c.From*table.placeCount + c.To
		table.phases[at] = append(table.phases[at], pathPhase{c.At, derive(c.Path)})
	}
}

// pathAt returns the path that applies to a departure at time at. It is a pure function, so departures can be processed
// early.
func (s *Sim) pathAt(src, dst int32, at int64) *pathInfo {
	if s.paths.phases != nil {
		all := s.paths.phases[s.endpoints[src].pathTableOffset+s.endpoints[dst].place]
		if n := sort.Search(len(all), func(i int) bool { return all[i].startTime > at }); n > 0 {
			return &all[n-1].path
		}
	}
	return s.path(src, dst)
}

// jitter returns the delay above the path's minimum for the given departure time. counter identifies the message or
// packet.
func (s *Sim) jitter(path *pathInfo, src, dst int32, departure int64, counter uint64) int64 {
	switch {
	case path.Jitter == nil:
		return 0
	case s.cfg.Topology.IndependentJitter:
		return path.Jitter.Sample(s.draw(drawJitter, src, dst, counter))
	}
	key := mix64(s.jitterSeed ^ packPair(s.endpoints[src].hostID, s.endpoints[dst].hostID))
	return path.Jitter.Sample(path.jitterProcess.Quantile(key, departure))
}

// dropsPacket reports whether a packet is lost, given the random value u and whether the previous packet was lost. This
// is a Gilbert model: a burst lasts Burst packets on average, and bursts cover LossPPM of all packets.
func (p *pathInfo) dropsPacket(previous bool, u uint64) bool {
	switch {
	case p.Burst <= 1:
		return occursWithPPM(u, p.LossPPM)
	case previous:
		return !occursWithPPM(u, 1_000_000/p.Burst)
	}
	return occursWithPPM(u, p.LossPPM*1_000_000/(p.Burst*(1_000_000-p.LossPPM)))
}

// checkPath validates the path between two places.
func (c *Config) checkPath(from, to int, p *topology.Path) error {
	t := c.Topology
	name := fmt.Sprintf("netsim: topology %q: path %s -> %s", t.Name, t.Places[from].Name, t.Places[to].Name)
	if p.Floor < 1 {
		return fmt.Errorf("%s has a floor of %d ns; a minimum delay of at least 1 ns is mandatory", name, p.Floor)
	}
	if p.Floor > endOfTime {
		return fmt.Errorf("%s has a floor of %d ns; at most %d", name, p.Floor, endOfTime)
	}
	// Skip the order check for a parsed topology: its tables are large, and sorted by construction.
	if q := p.Jitter; q != nil && (len(q.Values) < 2 || q.Values[0] < 0 || q.Values[len(q.Values)-1] > endOfTime ||
		t.Hash == "" && !slices.IsSorted(q.Values)) {
		return fmt.Errorf("%s has a jitter table of %d quantiles; it needs at least 2, ascending, from 0 ns to %d ns (leave it out for none)",
			name, len(q.Values), endOfTime)
	}
	if p.LossPPM < 0 || p.LossPPM >= 1_000_000 {
		return fmt.Errorf("%s loses %d ppm; allowed are 0 to 999999", name, p.LossPPM)
	}
	if p.LossPPM > 0 && c.Transport == Stream {
		return fmt.Errorf("%s loses %d ppm, but transport \"stream\" loses nothing: "+
			"choose transport \"tcp\" (loss becomes delay) or \"datagram\" (loss is loss), or remove the loss",
			name, p.LossPPM)
	}
	return nil
}

func (s *Sim) path(src, dst int32) *pathInfo {
	return &s.paths.initialPaths[s.endpoints[src].pathTableOffset+s.endpoints[dst].place]
}
