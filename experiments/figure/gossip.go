// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"fmt"
	"strings"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/stats"
)

// forEachGossipRun calls the callback once for each series with gossip results, passing the first run of the series.
func (b *builder) forEachGossipRun(do func(name string, r *result.Gossip, g *stats.Group)) {
	names, series := b.splitIntoSeries(func(*stats.Group) string { return "" })
	several := false
	for _, name := range names {
		g := series[name][0]
		several = several || len(series[name])+len(g.Records) > 2
		if r := g.Records[0].Result.Gossip; r != nil {
			do(name, r, g)
		} else {
			b.leaveOut(reasonNotMeasured, g)
		}
	}
	if several {
		b.notes = append(b.notes, "Shown is the first run of each series.")
	}
}

// plotUploads draws the distribution of the members' upload rates. If the figure also shows results from the PAG paper,
// the rates are computed with the message sizes that the paper's authors assumed.
func (b *builder) plotUploads() []Panel {
	p := Panel{X: Axis{Label: "Upload (kbit/s)"}, Y: Axis{Label: "Share of the members", FromZero: true, Tight: true}}
	b.forEachGossipRun(func(name string, r *result.Gossip, _ *stats.Group) {
		u := &r.Upload
		if len(b.spec.Published) > 0 && r.Published != nil {
			u = r.Published
		}
		s := Series{Name: name, Line: true}
		for i, kbps := range u.Twentieths {
			s.Points = append(s.Points, At(kbps.Float(), float64(i)/20))
		}
		p.Series = append(p.Series, s)
	})
	b.addPublishedPoints(&p)
	return []Panel{p}
}

// plotUploadCauses plots a member's mean upload rate, broken down by cause. Hashes and keys are counted as signatures.
func (b *builder) plotUploadCauses() []Panel {
	p := Panel{Y: Axis{Label: "Upload of a member (kbit/s)", FromZero: true}, Stacked: true}
	parts := []struct {
		name string
		of   func(c *result.CausesKbps) result.Fixed
	}{
		{"content", func(c *result.CausesKbps) result.Fixed { return c.Payload }},
		{"buffermaps", func(c *result.CausesKbps) result.Fixed { return c.Buffermap }},
		{"signatures", func(c *result.CausesKbps) result.Fixed { return c.Signatures }},
		{"monitoring", func(c *result.CausesKbps) result.Fixed { return c.Monitoring }},
		{"disputes", func(c *result.CausesKbps) result.Fixed { return c.Disputes }},
		{"packets", func(c *result.CausesKbps) result.Fixed { return c.Transport }},
	}
	for _, x := range parts {
		p.Series = append(p.Series, Series{Name: x.name})
	}
	add := func(category string, c *result.CausesKbps) {
		at, below := float64(len(p.Categories)), 0.0
		p.Categories = append(p.Categories, category)
		for i, x := range parts {
			v := x.of(c).Float()
			if v > 0 {
				p.Series[i].Points = append(p.Series[i].Points, Point{
					X: at, XLo: at, XHi: at, YLo: below, Y: below + v, YHi: below + v, N: 1, Label: fmt.Sprintf("%s %.0f kbit/s", x.name, v),
				})
			}
			below += v
		}
	}
	var sources []string
	b.forEachGossipRun(func(name string, r *result.Gossip, _ *stats.Group) {
		add(name, &r.Causes)
		sources = append(sources, fmt.Sprintf("%s %.1f", name, r.SourceKbps.Float()/1000))
	})
	if len(sources) > 0 {
		b.notes = append(b.notes, "The source itself sends, in Mbit/s: "+strings.Join(sources, ", ")+".")
	}
	return []Panel{p}
}

// plotCoverage draws the cumulative share of deliveries against the number of gossip rounds since an update was
// created.
func (b *builder) plotCoverage() []Panel {
	p := Panel{X: Axis{Label: "Rounds since an update was made", FromZero: true, Whole: true}, Y: Axis{Label: "Share of the deliveries", FromZero: true}}
	b.forEachGossipRun(func(name string, r *result.Gossip, _ *stats.Group) {
		s := Series{Name: name, Line: true, Markers: true, Points: []Point{At(0, 0)}}
		for i, share := range r.Reached {
			s.Points = append(s.Points, At(float64(i+1), share.Float()))
		}
		p.Series = append(p.Series, s)
	})
	return []Panel{p}
}

// plotDeliveries draws, for each gossip round of a run, the share of the members that received the updates created in
// that round.
func (b *builder) plotDeliveries() []Panel {
	p := Panel{X: Axis{Label: "Round in which updates were made", FromZero: true, Whole: true, Tight: true}, Y: Axis{Label: "Share of the members reached"}}
	b.forEachGossipRun(func(name string, r *result.Gossip, _ *stats.Group) {
		s := Series{Name: name, Line: true}
		for _, t := range r.Timeline {
			s.Points = append(s.Points, At(float64(t.Round), t.Delivery.Float()))
		}
		p.Series = append(p.Series, s)
	})
	return []Panel{p}
}
