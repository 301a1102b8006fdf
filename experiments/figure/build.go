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
	// Simulated holds the simulated counterparts of Groups. Figures include them if Groups ran on calibrated machines.
	Simulated []*stats.Group
	// Absent lists the configurations without a usable run, so that captions can name them.
	Absent []stats.Absence
	// Warnings are repeated in every caption, for example mixed revisions.
	Warnings []string
	// Catalog provides the protocols. If it is nil, captions do not mention differences between fault models.
	Catalog *scenario.Catalog
	// SameCode is set if the results come from revisions whose differences do not affect the results.
	SameCode bool

	palettes map[string]*Palette
}

// NewData returns the data of a suite.
func NewData(s *suite.Suite, groups []*stats.Group, warnings ...string) *Data {
	return &Data{Suite: s, Groups: groups, Warnings: warnings, palettes: map[string]*Palette{}}
}

// Palette returns the styles for the values of an axis. It covers all cells of the suite, so that a value keeps its
// style in figures that show only some cells.
func (d *Data) Palette(by string) *Palette {
	p := d.palettes[by]
	if p == nil {
		var names []string
		for _, g := range d.Groups {
			names = append(names, seriesValue(g, by))
		}
		if by == "n" || by == "f" || by == "clients" {
			sort.SliceStable(names, func(i, j int) bool { return trailingNumber(names[i]) < trailingNumber(names[j]) })
		}
		p = NewPalette(names)
		p.axis = by
		for _, g := range d.Groups {
			p.addProtocol(seriesValue(g, by), protocolOf(g.Scenario))
		}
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

// trailingNumber parses the last word of a label as a number. It returns +Inf if that fails.
func trailingNumber(s string) float64 {
	i := strings.LastIndexByte(s, ' ') + 1
	v, err := strconv.ParseFloat(s[i:], 64)
	if err != nil {
		return math.Inf(1)
	}
	return v
}

// DefaultFigures returns the figures that are drawn for a suite that lists no figures.
func DefaultFigures() []suite.Figure {
	return []suite.Figure{
		{Name: "tput-latency", Kind: "tput-latency", Y: "latency_p50", Band: "latency_p99"},
		{Name: "latency-cdf", Kind: "latency-cdf", Title: "Distribution of latency"},
	}
}

// Build builds a figure from its description in a suite. Missing data is not an error: the figure then shows "no data".
func Build(d *Data, f suite.Figure) (*Figure, error) {
	if f.Name = f.FigureName(); f.Kind == gridKind {
		return buildGrid(d, f)
	}
	out, _, err := build(d, f)
	return out, err
}

// build builds a figure of any kind except "grid", which buildGrid handles.
func build(d *Data, f suite.Figure) (*Figure, *builder, error) {
	f.By, f.Name = orElse(f.By, "protocol"), f.FigureName()
	b := &builder{data: d, spec: f, groups: stats.Select(d.Groups, f.Where)}
	if f.Kind != "scorecard" && f.Kind != "claims" { // these two kinds of figure also show verdicts on safety
		b.groups = stats.Usable(b.groups)
	}
	b.noteMissingConfigurations()
	b.leaveOutShortWindows()
	// Thin lines will show the simulated results. Omit the second metric and the results from papers, which would be
	// drawn as thin lines too.
	if b.simulatorErrorNote() != "" {
		b.spec.Band, b.spec.Published = "", nil
	}
	if f.Kind == "claims" {
		if d.Suite == nil || len(d.Suite.ClaimsOf(&f)) == 0 {
			return nil, nil, fmt.Errorf("figure %s: the suite has none of the claims %v", f.Name, f.Claims)
		}
		b.selectClaimCases()
	}
	if f.Kind == "latency-breakdown" {
		b.groups = b.leaveOutIf(b.groups, reasonNotMeasured, func(g *stats.Group) bool { return medianRun(g) == nil })
	}
	b.hasLedger = slices.ContainsFunc(b.groups, hasLedger)
	out := &Figure{Name: f.Name, Kind: f.Kind, Columns: b.splitIntoFacets()}
	if f.Kind == "fault-timeline" {
		b.keepSameFaults()
	}
	var shown []*stats.Group
	for _, c := range b.facets {
		b.groups, b.notes = c.groups, c.notes
		panels, err := b.buildPanels()
		if err != nil {
			return nil, nil, fmt.Errorf("figure %s: %w", f.Name, err)
		}
		b.addChannelLimit(panels)
		out.Panels = append(out.Panels, b.applyPanelSettings(panels, c.title)...)
		c.notes, shown = b.notes, append(shown, b.groups...)
	}
	if f.Kind == "claims" || f.Kind == "scorecard" && len(out.Panels) <= maxScorecardRows {
		out.Columns = 1
	}
	b.groups = shown
	b.applyFigureSettings(out)
	b.addCaption(out)
	return out, b, b.addSimulation(out)
}

// buildPanels returns the panels of the current facet (one cell of the figure's grid), from top to bottom.
func (b *builder) buildPanels() ([]Panel, error) {
	switch f := &b.spec; f.Kind {
	case "tput-latency":
		return b.plotThroughputLatency()
	case "peak-n":
		return b.plotPeaks()
	case "latency-n":
		return b.plotAgainstN(orElse(f.Y, "latency_p50"), Log, nil)
	case "messages-n":
		return b.plotAgainstN("msgs_per_req", Log, []float64{1, 2})
	case "bytes-n":
		return b.plotAgainstN("bytes_per_req", Log, []float64{1, 2})
	case "latency-cdf", "latency-tail":
		return b.plotDistribution(f.Kind == "latency-tail")
	case "latency-breakdown":
		return b.plotBreakdown(), nil
	case "fault-timeline":
		return b.plotTimeline()
	case "load-classes":
		return b.plotRequestClasses()
	case "bars":
		return b.plotBars()
	case "robustness":
		return b.plotOfferedVersusAchieved()
	case "instances":
		return b.plotInstances()
	case "metric-clients":
		return b.plotAgainstClients()
	case "ratio":
		return b.plotMasterRatio()
	case "switching":
		return b.plotSwitchingTime()
	case "metric-axis":
		return b.plotAgainstAxis()
	case "gossip-upload":
		return b.plotUploads(), nil
	case "gossip-causes":
		return b.plotUploadCauses(), nil
	case "gossip-reached":
		return b.plotCoverage(), nil
	case "gossip-timeline":
		return b.plotDeliveries(), nil
	case "disclosure":
		return b.plotDisclosure()
	case "scorecard":
		return b.plotScorecard()
	case "claims":
		return b.plotClaims()
	}
	return nil, fmt.Errorf("unknown kind of figure %q", b.spec.Kind)
}

// RenderAll draws the figures of the suite, or DefaultFigures if the suite lists no figures.
func RenderAll(d *Data, style Style, formats ...string) ([]*Rendered, error) {
	return render(d, "", style, formats...)
}

// RenderOne draws a single figure exactly as RenderAll would. For an unknown name, the error lists the available
// figures.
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

// Names returns the names that RenderOne accepts: the suite's figures and the scorecard. RenderAll draws the scorecard
// only if the suite lists it.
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

// render draws the figure named onlyName, or all figures if onlyName is empty. It builds all figures in either case, so
// that the styles of series do not depend on the selection.
func render(d *Data, onlyName string, style Style, formats ...string) ([]*Rendered, error) {
	list := figuresOf(d.Suite)
	if card := stats.ScoreFigure(d.Suite); onlyName == card.Name && !slices.ContainsFunc(list, func(f suite.Figure) bool { return orElse(f.Name, f.Kind) == onlyName }) {
		list = append(slices.Clip(list), card)
	}
	figures, out := make([]*Figure, len(list)), make([]*Rendered, len(list))
	if err := parallelFor(len(list), func(i int) (err error) {
		figures[i], err = Build(d, list[i])
		return err
	}); err != nil {
		return nil, err
	}
	palettes := make([]*Palette, len(list))
	for i, f := range list {
		palettes[i] = d.Palette(d.paletteAxis(f))
		palettes[i].addSeriesOf(figures[i])
	}
	// From here on the palettes are only read.
	if err := parallelFor(len(list), func(i int) (err error) {
		if onlyName != "" && figures[i].Name != onlyName {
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
		return "protocol" // in a bar chart, f.By selects the categories
	}
	return orElse(f.By, "protocol")
}

// parallelFor calls do(i) for each i from 0 to n-1, in parallel on all cores.
func parallelFor(n int, do func(i int) error) error {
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
	data *Data
	spec suite.Figure
	// While a facet (one cell of the figure's grid) is being built, the fields "groups" and "notes" belong to that facet.
	// At other times, "groups" covers all facets.
	groups []*stats.Group
	notes  []string
	facets []*facet
	// facetValues are the values of the suite axes that divide the figure into facets.
	facetValues []string
	// hasLedger is set if a workload of the figure has a ledger.
	hasLedger     bool
	omittedPoints []omission
	// omittedGroups maps a reason for omission to the configurations that the figure selects but does not draw.
	omittedGroups map[string][]*stats.Group
	// protocolBySeries maps the name of a series to its protocol, if all runs of the series use the same protocol.
	protocolBySeries map[string]string
	// claimCases maps each group to the value that is checked against one of the suite's claims (expected results). Only
	// figures of kind "claims" use it.
	claimCases map[*stats.Group]stats.Case
}

type orderedSet struct {
	list    []string
	members map[string]bool
}

func newOrderedSet() *orderedSet { return &orderedSet{members: map[string]bool{}} }

func (s *orderedSet) add(v string) {
	if !s.members[v] {
		s.members[v] = true
		s.list = append(s.list, v)
	}
}

func (b *builder) metric(name string) (stats.Metric, error) { return stats.FindMetric(name) }

func shortMetricName(name string) string {
	return strings.TrimPrefix(name, "latency_")
}

// axisValueIndex returns the position of a value in the suite's list of values for an axis. Unlisted values come last.
func (d *Data) axisValueIndex(axis, value string) int {
	if d.Suite == nil {
		return 0
	}
	values := d.Suite.AxisValues(axis)
	if i := slices.Index(values, value); i >= 0 {
		return i
	}
	return len(values)
}

func sortedKeys[K cmp.Ordered, V any](m map[K]V) []K {
	keys := make([]K, 0, len(m))
	for k := range m {
		keys = append(keys, k)
	}
	sort.Slice(keys, func(i, j int) bool { return keys[i] < keys[j] })
	return keys
}
