// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"math"

	"github.com/HdrHistogram/hdrhistogram-go"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/stats"
)

// maxVertices limits the points of a distribution's line: 2000 points would make a file of 170 kB.
const maxVertices = 400

// plotDistribution draws the share of requests below (or, for the tail, above) each latency. The line merges all runs
// of a configuration, and the band spans from the lowest to the highest value of any single run.
func (b *builder) plotDistribution(tail bool) ([]Panel, error) {
	p := Panel{X: Axis{Label: "Latency (ms)", Scale: Log}, Y: Axis{Label: "Share of requests", FromZero: true}}
	if tail {
		p.Y = Axis{Label: "Share of requests above", Scale: Log}
	}
	banded, truncated := false, false
	names, series := b.splitIntoSeries(func(*stats.Group) string { return "" })
	for _, name := range names {
		var hs []*hdrhistogram.Histogram
		var lost int64
		for _, g := range series[name] {
			for _, r := range g.Records {
				intervals, err := r.Latency()
				if err != nil {
					return nil, err
				}
				if h := result.WindowHistogram(intervals); h != nil {
					hs, lost = append(hs, h), lost+r.Result.LatencyMS.Censored
				}
			}
		}
		s := Series{Name: name, Line: true}
		s.Points = distributionPoints(result.Merge(hs...), lost, tail)
		s.Band = len(hs) > 1
		banded, truncated = banded || s.Band, truncated || lost > 0
		setBand(s.Points, hs, tail)
		s.setSharesAndCaveats(series[name][0])
		if lost > 0 && len(s.Points) == 0 {
			b.omitPoint(reasonTimedOut, &s)
		} else if len(s.Points) == 0 {
			b.leaveOut(reasonNotMeasured, series[name]...)
		}
		p.Series = append(p.Series, s)
	}
	if banded {
		b.notes = append(b.notes, "Lines: all runs of a configuration merged; bands: its lowest and highest run at each latency.")
	}
	if truncated {
		b.notes = append(b.notes, "Requests that failed or timed out count in the shares, but their points are left out: a line ends with the slowest answer.")
	}
	return []Panel{p}, nil
}

// distributionPoints returns the points of a latency distribution. It omits the censored (unanswered) requests, which
// are the highest values of the histogram.
func distributionPoints(h *hdrhistogram.Histogram, censored int64, tail bool) []Point {
	if h == nil || h.TotalCount() == 0 {
		return nil
	}
	total := float64(h.TotalCount())
	var pts []Point
	var seen int64
	for _, bar := range h.Distribution() {
		if bar.Count == 0 {
			continue
		}
		if seen+bar.Count > h.TotalCount()-censored {
			break
		}
		if len(pts) == 0 && !tail {
			pts = append(pts, At(float64(max(bar.From, 1))/1e6, 0))
		}
		seen += bar.Count
		share := float64(seen) / total
		if tail {
			share = 1 - share
			if seen == h.TotalCount() {
				break
			}
		}
		pts = append(pts, At(float64(bar.To)/1e6, share))
	}
	return downsample(pts, maxVertices, tail)
}

// setBand sets the bounds of the points of a merged distribution to the lowest and the
// highest share among its runs.
func setBand(pts []Point, runs []*hdrhistogram.Histogram, tail bool) {
	for i := range pts {
		pts[i].N = len(runs)
	}
	if len(runs) < 2 {
		return
	}
	for _, h := range runs {
		total, seen, next := float64(h.TotalCount()), int64(0), 0
		bars := h.Distribution()
		for i := range pts {
			p := &pts[i]
			for next < len(bars) && float64(bars[next].To)/1e6 <= p.X {
				seen += bars[next].Count
				next++
			}
			if p.Y == 0 { // the start of the line: no run has a faster request
				continue
			}
			share := float64(seen) / total
			if tail {
				// If a run has no request slower than this point's latency, its share is 0, which a logarithmic axis cannot
				// show. Clamp the band to the lowest value of the merged line.
				share = math.Max(1-share, pts[len(pts)-1].Y)
			}
			p.YLo, p.YHi = math.Min(p.YLo, share), math.Max(p.YHi, share)
		}
	}
}

// downsample reduces a line to at most n points and preserves its shape. It keeps the first point, the last, and each
// point that is far enough from the previously kept point.
func downsample(pts []Point, n int, logY bool) []Point {
	if len(pts) <= n {
		return pts
	}
	position := func(p Point) (x, y float64) {
		y = p.Y
		if logY {
			y = math.Log(math.Max(p.Y, 1e-12))
		}
		return math.Log(p.X), y
	}
	x0, y0 := position(pts[0])
	x1, y1 := position(pts[len(pts)-1])
	dx, dy := math.Max(math.Abs(x1-x0), 1e-9), math.Max(math.Abs(y1-y0), 1e-9)
	step := 2.0 / float64(n-2)
	out := []Point{pts[0]}
	lx, ly := x0, y0
	for _, p := range pts[1 : len(pts)-1] {
		x, y := position(p)
		if math.Abs(x-lx)/dx+math.Abs(y-ly)/dy >= step {
			out = append(out, p)
			lx, ly = x, y
		}
	}
	return append(out, pts[len(pts)-1])
}
