// SPDX-License-Identifier: Apache-2.0

package figure

import "github.com/edgebft/edgebft/experiments/stats"

// plotMasterRatio draws the throughput ratio of RBFT's master instance to its best backup instance, as measured by one
// node in each monitoring period. It also draws the threshold below which the node requests a new primary.
func (b *builder) plotMasterRatio() ([]Panel, error) {
	p := Panel{X: Axis{Label: "Time (s)", FromZero: true}, Y: Axis{Label: "Master / best backup"}}
	var limit []Point
	var shown []*stats.Group
	names, series := b.splitIntoSeries(func(*stats.Group) string { return "" })
	for _, name := range names {
		r := series[name][0].Records[0]
		if r.Result == nil || len(r.Result.Ratios) == 0 {
			b.leaveOut(reasonNotMeasured, series[name]...)
			continue
		}
		shown = append(shown, series[name][0])
		s := Series{Name: name, Line: true, Markers: true}
		bound := make([]Point, 0, len(r.Result.Ratios))
		for _, x := range r.Result.Ratios {
			s.Points = append(s.Points, At(x.AtS.Float(), float64(x.Master)/float64(x.Backup)))
			bound = append(bound, At(x.AtS.Float(), float64(x.Limit)/1000))
		}
		p.Series = append(p.Series, s)
		if len(bound) > len(limit) {
			limit = bound
		}
	}
	if len(limit) > 0 {
		p.Series = append(p.Series, Series{Name: "limit", Line: true, Points: limit})
	}
	b.notes = append(b.notes, "Requests that one correct node has seen the master order in a period, divided by those of the best backup; the first run of each series.")
	panels := []Panel{p}
	b.shadeDisturbances(panels, 1, shown...)
	return panels, nil
}
