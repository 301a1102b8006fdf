// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"fmt"
	"image/color"
	"maps"
	"slices"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/stats"
	"gonum.org/v1/plot"
	"gonum.org/v1/plot/text"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
)

// plotInstances draws, for one run of a composition, when each instance was active and why it ended, together with
// throughput and latency.
func (b *builder) plotInstances() ([]Panel, error) {
	time := Axis{Label: "Time (s)", FromZero: true, Tight: true}
	panels := []Panel{
		{X: time, Y: Axis{Label: b.rateLabel(), FromZero: true}, Weight: 0.62},
		{X: time, Y: Axis{Label: "p50 (ms)", FromZero: true}, Weight: 0.45},
		{X: time, Weight: 0.5},
	}
	if len(b.groups) == 0 {
		return panels, nil
	}
	g := b.groups[0]
	r := g.Records[0]
	if runs := len(b.groups) + len(g.Records) - 1; runs > 1 {
		b.notes = append(b.notes, fmt.Sprintf("Shown is the first run of %s; others match as well.", g.Label()))
	}
	b.leaveOut(reasonOnlyOneRun, b.groups[1:]...)
	b.shadeDisturbances(panels, 1, g)
	rows, err := r.Load()
	if err != nil {
		return nil, err
	}
	name := b.seriesName(g, b.spec.By)
	served := Series{Name: name, Line: true, Silent: true, Gap: 1.5}
	latency := served
	total := g.Scenario.Window.Total().Seconds()
	for _, row := range rows {
		if row.Class != "" || row.Second >= int(total) { // the last second is incomplete
			continue
		}
		at := float64(row.Second) + 0.5
		served.Points = append(served.Points, At(at, b.rateInSecond(&row)))
		if isCensoredInSecond(500, &row) {
			b.omitPoint(reasonTimedOut, &latency)
		} else if row.P50 > 0 {
			latency.Points = append(latency.Points, At(at, float64(row.P50)/1e6))
		}
	}
	shown := &stats.Group{Scenario: g.Scenario, Records: g.Records[:1]}
	served.setSharesAndCaveats(shown)
	served.markBackupSeconds(shown)
	panels[0].Series, panels[1].Series = []Series{served}, []Series{latency}
	for i, p := range g.Scenario.Workload.Phases {
		label := fmt.Sprint(p.Clients)
		if i == 0 {
			label += " clients"
			if p.Clients == 1 {
				label = "1 client"
			}
		}
		panels[0].Marks = append(panels[0].Marks, Mark{X: p.At.Std().Seconds(), Label: label, Top: true})
	}
	if r.Result != nil {
		addInstanceBars(&panels[2], r.Result, total)
	}
	for _, p := range panels[0].Marks {
		panels[1].Marks = append(panels[1].Marks, Mark{X: p.X})
		panels[2].Marks = append(panels[2].Marks, Mark{X: p.X})
	}
	b.notes = append(b.notes, "Bars: the instance that is in charge, with the reason why it ended; a short one is drawn wider than it was. Throughput and median latency in bins of one second.")
	return panels, nil
}

// addInstanceBars makes a row of bars for each kind of instance, the first kind on top.
func addInstanceBars(p *Panel, r *result.Result, end float64) {
	row := make(map[string]int)
	for _, k := range slices.Backward(r.Instances) {
		row[k.Kind] = len(p.Rows)
		p.Rows = append(p.Rows, k.Kind)
		p.Series = append(p.Series, Series{Name: k.Kind, Silent: true})
	}
	add := func(kind string, from, to float64, reason string) {
		i, ok := row[kind]
		if !ok {
			return
		}
		pt := At(from, float64(i))
		pt.XHi, pt.Label = to, reason
		p.Series[i].Points = append(p.Series[i].Points, pt)
	}
	from := 0.0
	for _, s := range r.Switches {
		add(s.From, from, s.AtS.Float(), s.Reason)
		from = s.AtS.Float()
	}
	switch n := len(r.Switches); {
	case n > 0 && int64(n) == r.InstanceChanges: // the list of switches was not truncated
		add(r.Switches[n-1].To, from, max(end, from), "")
	case n == 0 && len(r.Instances) > 0:
		add(r.Instances[0].Kind, 0, end, "")
	}
}

// setRowAxis labels the vertical axis with the names of the panel's rows.
func (l *layout) setRowAxis(plt *plot.Plot, p *Panel) {
	var ticks []plot.Tick
	for i, name := range p.Rows {
		ticks = append(ticks, plot.Tick{Value: float64(i), Label: name})
	}
	plt.Y.Min, plt.Y.Max = -0.6, float64(len(p.Rows))-0.4
	plt.Y.Tick.Marker = fixedTicks(ticks)
	plt.Y.Tick.Length = 0
}

// drawRows draws each point as a horizontal bar from XLo to XHi. The point's label is drawn after the bar if there is
// room before the next bar, and otherwise inside the end of the bar.
func (d *panelPainter) drawRows(c *draw.Canvas, at func(x, y float64) vg.Point) {
	half := (at(0, 1).Y - at(0, 0).Y) * 0.32
	sty := d.style.textStyle(0.85)
	sty.Color = color.RGBA{0x33, 0x33, 0x33, 0xFF}
	sty.YAlign = text.YCenter
	for i := range d.panel.Series {
		s := &d.panel.Series[i]
		// no legend is needed, because each row has an axis label
		colour := protocolStyle(s.nameBeforeRename()).style().colour
		for j, p := range s.Points {
			a, b := at(p.XLo, p.Y), at(p.XHi, p.Y)
			x0, x1 := max(a.X, c.Min.X), min(max(b.X, a.X+d.style.Line*1.5), c.Max.X)
			if x0 >= x1 {
				continue
			}
			box := []vg.Point{{X: x0, Y: a.Y - half}, {X: x1, Y: a.Y - half}, {X: x1, Y: a.Y + half}, {X: x0, Y: a.Y + half}}
			c.FillPolygon(lighten(colour, 0.75), box)
			c.StrokeLines(draw.LineStyle{Color: colour, Width: d.style.Line * 0.7}, append(box, box[0]))
			room := c.Max.X
			if j+1 < len(s.Points) {
				room = at(s.Points[j+1].XLo, 0).X
			}
			gap, width := d.style.Font*0.3, sty.Width(p.Label)
			switch {
			case p.Label == "":
			case x1+gap+width < room:
				d.annotate(c, sty, vg.Point{X: x1 + gap, Y: a.Y}, p.Label)
			case x1-x0 > width+2*gap:
				d.annotate(c, sty, vg.Point{X: x1 - gap - width, Y: a.Y}, p.Label)
			}
		}
	}
}

// plotSwitchingTime plots the duration of an instance switch against the number of requests in the history that the
// next instance starts from.
func (b *builder) plotSwitchingTime() ([]Panel, error) {
	p := Panel{X: Axis{Label: "Requests in the history", FromZero: true}, Y: Axis{Label: "Switching time (ms)", FromZero: true}}
	at := make(map[string]int)
	for _, g := range stats.Distinct(b.groups) {
		byLength := make(map[string]map[int64][]float64)
		for _, r := range g.Records {
			if r.Result == nil {
				continue
			}
			for _, s := range r.Result.Switches {
				if s.TookMS == nil {
					continue
				}
				name := s.From + " to " + s.To
				if byLength[name] == nil {
					byLength[name] = make(map[int64][]float64)
				}
				byLength[name][s.History] = append(byLength[name][s.History], s.TookMS.Float())
			}
		}
		if len(byLength) == 0 {
			b.leaveOut(reasonNotMeasured, g)
		}
		for _, name := range slices.Sorted(maps.Keys(byLength)) {
			i, ok := at[name]
			if !ok {
				i = len(p.Series)
				at[name] = i
				p.Series = append(p.Series, Series{Name: name, Markers: true})
			}
			for _, n := range sortedKeys(byLength[name]) {
				pt := newPoint(exactValue(float64(n)), summarise(byLength[name][n]))
				p.Series[i].Points = append(p.Series[i].Points, pt)
			}
		}
	}
	for i := range p.Series {
		slices.SortStableFunc(p.Series[i].Points, func(a, b Point) int { return int(a.X - b.X) })
	}
	b.notes = append(b.notes, "Switching time: from the moment when the first correct replica stops an instance until a client has a result of the next one.")
	return []Panel{p}, nil
}
