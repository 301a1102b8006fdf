// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"cmp"
	"fmt"
	"math"
	"runtime"
	"slices"
	"sort"
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/suite"
	"golang.org/x/sync/errgroup"
)

// Data holds the results of one suite for its figures.
type Data struct {
	Suite  *suite.Suite
	Groups []*stats.Group
	// Warnings are repeated in every caption, for example mixed revisions.
	Warnings []string
	// Catalog knows the protocols; without it captions do not say that some withstand more faults than others.
	Catalog *scenario.Catalog
	// SameCode says that the revisions of the results differ in nothing that these depend on.
	SameCode bool

	palettes map[string]*Palette
}

// NewData returns the data of a suite.
func NewData(s *suite.Suite, groups []*stats.Group, warnings ...string) *Data {
	return &Data{Suite: s, Groups: groups, Warnings: warnings, palettes: map[string]*Palette{}}
}

// Palette returns the looks of the values of an axis. It covers all cells of the
// suite, so that a value looks the same in figures that show only some.
func (d *Data) Palette(by string) *Palette {
	p := d.palettes[by]
	if p == nil {
		var names []string
		for _, g := range d.Groups {
			names = append(names, seriesValue(g, by))
		}
		if by == "n" || by == "f" || by == "clients" {
			sort.SliceStable(names, func(i, j int) bool { return numberOf(names[i]) < numberOf(names[j]) })
		}
		p = NewPalette(names)
		p.by = by
		d.palettes[by] = p
	}
	return p
}

func seriesValue(g *stats.Group, by string) string {
	if v := g.Value(by); v != "" {
		return suite.ValueName(by, v)
	}
	return g.Scenario.Protocol
}

// numberOf returns the first number in a label.
func numberOf(s string) float64 {
	i := strings.LastIndexByte(s, ' ') + 1
	v, err := strconv.ParseFloat(s[i:], 64)
	if err != nil {
		return math.Inf(1)
	}
	return v
}

// DefaultFigures are drawn for a suite that names none.
func DefaultFigures() []suite.Figure {
	return []suite.Figure{
		{Name: "tput-latency", Kind: "tput-latency", Y: "latency_p50", Band: "latency_p99", Title: "Throughput and latency"},
		{Name: "latency-cdf", Kind: "latency-cdf", Title: "Distribution of latency"},
	}
}

// Build makes the figure that a suite describes. A figure without data is not an
// error: it says so.
func Build(d *Data, f suite.Figure) (*Figure, error) {
	if f.By == "" {
		f.By = "protocol"
	}
	if f.Name == "" {
		f.Name = f.Kind
	}
	groups := stats.Select(d.Groups, f.Where)
	b := &builder{d: d, f: f, groups: groups}
	var err error
	out := &Figure{Name: f.Name, Kind: f.Kind}
	switch f.Kind {
	case "tput-latency":
		out.Panels, err = b.tputLatency()
	case "peak-n":
		out.Panels, err = b.peak()
	case "latency-n":
		out.Panels, err = b.againstN(orElse(f.Y, "latency_p50"), f.Band, Log, nil)
	case "messages-n":
		out.Panels, err = b.againstN("msgs_per_req", "", Log, []float64{1, 2})
	case "bytes-n":
		out.Panels, err = b.againstN("bytes_per_req", "", Log, []float64{1, 2})
	case "latency-cdf", "latency-tail":
		out.Panels, err = b.distribution(f.Kind == "latency-tail")
	case "fault-timeline":
		out.Panels, err = b.timeline()
	case "load-classes":
		out.Panels, err = b.classes()
	case "bars":
		out.Panels, err = b.bars()
	case "robustness":
		out.Panels, err = b.robustness()
	case "instances":
		out.Panels, err = b.instances()
	case "metric-clients":
		out.Panels, err = b.againstClients()
	case "ratio":
		out.Panels, err = b.ratio()
	case "switching":
		out.Panels, err = b.switching()
	case "metric-axis":
		out.Panels, err = b.againstAxis()
	case "gossip-upload":
		out.Panels = b.uploads()
	case "gossip-causes":
		out.Panels = b.causes()
	case "gossip-reached":
		out.Panels = b.reached()
	case "gossip-timeline":
		out.Panels = b.deliveries()
	case "disclosure":
		out.Panels, err = b.disclosure()
	case "scorecard":
		out.Panels, err = b.scorecard()
	default:
		return nil, fmt.Errorf("unknown kind of figure %q", f.Kind)
	}
	if err != nil {
		return nil, fmt.Errorf("figure %s: %w", f.Name, err)
	}
	b.present(out)
	out.Title, out.Remarks = b.caption()
	out.Caption = strings.Join(append([]string{out.Title}, out.Remarks...), " ")
	return out, nil
}

// RenderAll draws the figures of the suite, or DefaultFigures if it names none.
func RenderAll(d *Data, style Style, formats ...string) ([]*Rendered, error) {
	return render(d, "", style, formats...)
}

// RenderOne draws one of the figures that RenderAll draws, in the same way. The error
// names the figures that there are.
func RenderOne(d *Data, name string, style Style, formats ...string) (*Rendered, error) {
	all, err := render(d, name, style, formats...)
	if err != nil {
		return nil, err
	}
	for _, r := range all {
		if r != nil {
			return r, nil
		}
	}
	return nil, fmt.Errorf("the suite has no figure %q; it has: %s", name, strings.Join(Names(d.Suite), ", "))
}

// Names returns the names of the figures that RenderOne draws: those of the suite, and the scorecard,
// which RenderAll leaves to suites that ask for it.
func Names(s *suite.Suite) []string {
	var names []string
	for _, f := range figuresOf(s) {
		names = append(names, orElse(f.Name, f.Kind))
	}
	if card := stats.ScoreFigure(s).Name; !slices.Contains(names, card) {
		names = append(names, card)
	}
	return names
}

func figuresOf(s *suite.Suite) []suite.Figure {
	if s != nil && len(s.Figures) > 0 {
		return s.Figures
	}
	return DefaultFigures()
}

// render builds all figures, so that the looks of names do not depend on which are
// drawn, and draws all or only one.
func render(d *Data, only string, style Style, formats ...string) ([]*Rendered, error) {
	list := figuresOf(d.Suite)
	if card := stats.ScoreFigure(d.Suite); only == card.Name && !slices.ContainsFunc(list, func(f suite.Figure) bool { return orElse(f.Name, f.Kind) == only }) {
		list = append(slices.Clip(list), card)
	}
	figures, out := make([]*Figure, len(list)), make([]*Rendered, len(list))
	if err := each(len(list), func(i int) (err error) {
		figures[i], err = Build(d, list[i])
		return err
	}); err != nil {
		return nil, err
	}
	palettes := make([]*Palette, len(list))
	for i, f := range list {
		palettes[i] = d.Palette(seriesAxis(f))
		palettes[i].include(figures[i])
	}
	// From here on the palettes are only read.
	if err := each(len(list), func(i int) (err error) {
		if only != "" && figures[i].Name != only {
			return nil
		}
		out[i], err = Render(figures[i], style, palettes[i], formats...)
		return err
	}); err != nil {
		return nil, err
	}
	return out, nil
}

// seriesAxis is the axis whose values are the series of a figure.
func seriesAxis(f suite.Figure) string {
	if f.Kind == "bars" {
		return "protocol" // By makes the categories
	}
	return orElse(f.By, "protocol")
}

// each calls do for 0 to n-1 on all cores.
func each(n int, do func(i int) error) error {
	var g errgroup.Group
	g.SetLimit(runtime.GOMAXPROCS(0))
	for i := range n {
		g.Go(func() error { return do(i) })
	}
	return g.Wait()
}

func orElse[T ~string](s, other T) T {
	if s == "" {
		return other
	}
	return s
}

type builder struct {
	d      *Data
	f      suite.Figure
	groups []*stats.Group
	notes  []string
	// protocols of the series that have one, by name.
	protocols map[string]string
}

// caption returns everything that a reader must know: title, runs, mode, revision, caveats.
func (b *builder) caption() (title string, parts []string) {
	title = strings.TrimSuffix(orElse(b.f.Title, b.f.Kind), ".") + "."
	least, most := math.MaxInt, 0
	modes, revisions, labels := newSet(), newSet(), newSet()
	ns := newSet()
	for _, g := range b.groups {
		least, most = min(least, len(g.Records)), max(most, len(g.Records))
		for _, r := range g.Records {
			modes.add(r.Manifest.Mode)
			revisions.add(r.Manifest.Revision.String())
			ns.add(fmt.Sprint(r.Result.N))
			for _, l := range r.Result.Labels {
				labels.add(l)
			}
		}
	}
	if most > 0 {
		if len(ns.list) == 1 {
			parts = append(parts, "n = "+ns.list[0]+".")
		}
		per := "point"
		if b.ranges() {
			per = "line"
		}
		runs := fmt.Sprintf("%d runs per %s", most, per)
		if least != most {
			runs = fmt.Sprintf("%d to %d runs per %s", least, most, per)
		}
		if most == 1 {
			runs = "One run per " + per
		}
		switch {
		case b.ranges(): // the notes say what the bands are
		case least >= stats.MinRuns:
			runs += "; medians with exact 95 % confidence intervals"
		case most >= stats.MinRuns:
			runs += "; medians, with exact 95 % confidence intervals where there are at least 6 runs"
		case most > 1:
			runs += ", too few for confidence intervals"
		default:
			runs += ", hence no confidence intervals"
		}
		parts = append(parts, runs+".", "Mode "+strings.Join(modes.list, ", ")+", revision "+strings.Join(revisions.list, ", ")+".")
		if len(revisions.list) > 1 && !b.d.SameCode {
			parts = append(parts, "WARNING: revisions are mixed.")
		}
		for _, l := range labels.list {
			parts = append(parts, strings.ToUpper(l[:1])+l[1:]+".")
		}
	}
	parts = append(parts, b.notes...)
	if b.d.Catalog != nil {
		if note := stats.FaultNote(b.d.Catalog, b.groups, b.rename); note != "" {
			parts = append(parts, note)
		}
	}
	return title, append(parts, b.d.Warnings...)
}

// ranges reports whether the drawn uncertainty is the range of the runs, not an interval for their median.
func (b *builder) ranges() bool {
	return b.f.Kind == "latency-cdf" || b.f.Kind == "latency-tail" || b.f.Kind == "fault-timeline"
}

type set struct {
	list []string
	has  map[string]bool
}

func newSet() *set { return &set{has: map[string]bool{}} }

func (s *set) add(v string) {
	if !s.has[v] {
		s.has[v] = true
		s.list = append(s.list, v)
	}
}

// point makes a point from two summaries.
func point(x, y stats.Summary) Point {
	p := Point{X: x.Median, Y: y.Median, XLo: x.Median, XHi: x.Median, YLo: y.Median, YHi: y.Median, N: max(x.N, y.N)}
	if x.HasCI {
		p.XLo, p.XHi = x.Lo, x.Hi
	}
	if y.HasCI {
		p.YLo, p.YHi = y.Lo, y.Hi
	}
	return p
}

func (b *builder) metric(name string) (stats.Metric, error) { return stats.FindMetric(name) }

func shortMetric(name string) string {
	return strings.TrimPrefix(name, "latency_")
}

// order returns the values of an axis as the suite lists them.
func (d *Data) order(by string) []string {
	if d.Suite == nil {
		return nil
	}
	return d.Suite.AxisValues(by)
}

func sortedKeys[K cmp.Ordered, V any](m map[K]V) []K {
	keys := make([]K, 0, len(m))
	for k := range m {
		keys = append(keys, k)
	}
	sort.Slice(keys, func(i, j int) bool { return keys[i] < keys[j] })
	return keys
}
