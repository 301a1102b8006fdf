// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"image/color"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/HdrHistogram/hdrhistogram-go"
	"github.com/edgebft/edgebft/experiments/internal/testrun"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/stretchr/testify/require"
	"gonum.org/v1/plot/vg"
	"pgregory.net/rapid"
)

var update = flag.Bool("update", false, "rewrite the golden files")

// galleryDir, if set, is the directory in which tests save their figures for visual inspection.
var galleryDir = flag.String("gallery", "", "directory to write the figures to")

func saveToGallery(t *testing.T, r *Rendered) {
	t.Helper()
	if *galleryDir == "" {
		return
	}
	require.NoError(t, os.MkdirAll(*galleryDir, 0o755))
	_, err := r.Write(*galleryDir, nil)
	require.NoError(t, err)
}

// sampleFigures returns small figures that cover all drawing features.
func sampleFigures() []*Figure {
	curve := func(name string, cap, base float64) (Series, Series) {
		main, tail := Series{Name: name, Line: true, Markers: true}, Series{Name: name, Line: true, Thin: true}
		for i := 1; i <= 8; i++ {
			x := cap * float64(i) / 8.5
			y := base / (1 - x/cap*0.97)
			p := Point{X: x, Y: y, XLo: x * 0.98, XHi: x * 1.02, YLo: y * 0.9, YHi: y * 1.12, N: 7, Hollow: i == 8, Label: fmt.Sprint("offered ", i)}
			main.Points = append(main.Points, p)
			tail.Points = append(tail.Points, At(x, y*3))
		}
		return main, tail
	}
	a, at := curve("pbft", 41000, 2.1)
	b, bt := curve("hotstuff", 30000, 6)
	c, ct := curve("raft", 55000, 1.1)
	tput := &Figure{Name: "curves", Kind: "tput-latency", Caption: "Throughput and latency.", Panels: []Panel{{
		X: Axis{Label: "Throughput (ops/s)", FromZero: true}, Y: Axis{Label: "Median latency (ms)", Scale: Log},
		Series: []Series{a, at, b, bt, c, ct},
	}}}

	many := Figure{Name: "names", Caption: "Ten names, no two alike.", Panels: []Panel{{X: Axis{Label: "Replicas n", Scale: Log2}, Y: Axis{Label: "Messages per request (messages/op)", Scale: Log}}}}
	for i := 0; i < 10; i++ {
		s := Series{Name: fmt.Sprintf("protocol %c", 'A'+i), Line: true, Markers: true}
		for _, n := range []float64{4, 7, 10, 13, 16, 19, 22, 25, 31, 40, 64, 100} {
			s.Points = append(s.Points, At(n, math.Pow(n, 1+float64(i)/9)*(1+float64(i)/3)))
		}
		many.Panels[0].Series = append(many.Panels[0].Series, s)
	}
	many.Panels[0].Guides = []Guide{{"O(n)", [][2]float64{{4, 4}, {100, 100}}}, {"O(n²)", [][2]float64{{4, 16}, {100, 10000}}}}

	one := 1.0
	bars := &Figure{Name: "bars", Caption: "Bars.", Panels: []Panel{{
		Y: Axis{Label: "Throughput relative to calm", FromZero: true}, Reference: &one,
		Categories: []string{"calm", "leader-crash", "partition", "equivocate", "bad-macs"},
		Series: []Series{
			{Name: "pbft", Points: []Point{At(0, 1), {X: 1, Y: 0.71, YLo: 0.6, YHi: 0.8}, {X: 2, Y: 0.4, YLo: 0.35, YHi: 0.47}, {X: 3, Y: 0.9, YLo: 0.9, YHi: 0.9}, {X: 4, Y: 0.97, YLo: 0.93, YHi: 1.01}}},
			{Name: "raft", Points: []Point{At(0, 1), {X: 1, Y: 0.8, YLo: 0.7, YHi: 0.85}, {X: 2, Y: 0.5, YLo: 0.4, YHi: 0.6}}},
		},
	}}}

	line := Figure{Name: "timeline", Caption: "Timeline.", Panels: []Panel{
		{X: Axis{Label: "Time (s)", FromZero: true, Tight: true}, Y: Axis{Label: "ops/s", FromZero: true}, Weight: 0.62},
		{X: Axis{Label: "Time (s)", FromZero: true, Tight: true}, Y: Axis{Label: "p99 (ms)", Scale: Log}, Weight: 0.45},
		{X: Axis{Label: "Time (s)", FromZero: true, Tight: true}, Y: Axis{Label: "View", FromZero: true, Whole: true}, Weight: 0.5},
	}}
	var x, y, z Series
	x = Series{Name: "pbft", Line: true, Band: true}
	y = Series{Name: "pbft", Line: true, Band: true, Silent: true}
	z = Series{Name: "pbft", Steps: true, Silent: true}
	for i := 0; i < 20; i++ {
		v, l, view := 10000.0+300*math.Sin(float64(i)), 5.0+math.Cos(float64(i)), 0.0
		if i >= 8 && i < 11 {
			v, l = 0, 2000
		}
		if i >= 10 {
			view = 1
		}
		tt := float64(i) + 0.5
		x.Points = append(x.Points, Point{X: tt, XLo: tt, XHi: tt, Y: v, YLo: v * 0.9, YHi: v * 1.08})
		y.Points = append(y.Points, Point{X: tt, XLo: tt, XHi: tt, Y: l, YLo: l * 0.7, YHi: l * 1.5})
		z.Points = append(z.Points, At(float64(i)+1, view))
	}
	for i, s := range []Series{x, y, z} {
		line.Panels[i].Series = []Series{s}
		line.Panels[i].Shades = []Shade{{From: 8, To: 12, Label: "crash 0"}, {From: 15, To: 16, Label: "partition"}}
	}
	line.Panels[0].Marks = []Mark{{X: 12, Label: "recovered after 4 s"}}

	anarchy := line
	anarchy.Name, anarchy.Caption = "anarchy", "Shades with names."
	anarchy.Panels = slices.Clone(line.Panels)
	for i := range anarchy.Panels {
		anarchy.Panels[i].Shades = []Shade{
			{From: 8, To: 12, Label: "crash 0", Name: "fault"},
			{From: 15, To: 17, Label: "partition", Name: "fault"},
			{From: 10, To: 12, Name: "anarchy", Hatched: true},
			{From: 15.5, To: 15.51, Name: "anarchy", Hatched: true},
		}
	}
	return []*Figure{tput, &many, bars, &line, &anarchy}
}

// gridSample returns a figure with four panels that shows every caveat mark, alone and combined. One of its markers has
// no name in matplotlib.
func gridSample() *Figure {
	f := &Figure{Name: "grid", Caption: "A grid."}
	for i, title := range []string{"registrations", "auctions", "savs", "channels"} {
		p := Panel{Title: title, X: Axis{Label: "Replicas n", Scale: Log2}, Y: Axis{Label: "Peak goodput (ops/s)", FromZero: true}}
		for j, name := range []string{"pbft", "quorum", "jolteon"} {
			s := Series{Name: name, Protocol: name, Line: true, Markers: true}
			for k, n := range []float64{4, 7, 16} {
				pt := At(n, float64((1+i/2*9)*(900-250*j-60*k)))
				*caveats[i].flag(&pt) = k > 0
				pt.MostlyBackup = pt.MostlyBackup || k == 2
				s.Points = append(s.Points, pt)
			}
			p.Series = append(p.Series, s)
		}
		f.Panels = append(f.Panels, p)
	}
	return f
}

func TestGoldenSVG(t *testing.T) {
	for _, f := range append(sampleFigures(), gridSample()) {
		for _, styleName := range []string{"acm-1col", "acm-2col"} {
			style, err := FindStyle(styleName)
			require.NoError(t, err)
			if *galleryDir == "" {
				style.DPI = 60 // quick; the size of the raster does not matter here
			}
			r, err := Render(f, style, nil, Formats()...)
			require.NoError(t, err)
			again, err := Render(f, style, nil, Formats()...)
			require.NoError(t, err)
			for _, format := range Formats() {
				require.True(t, bytes.Equal(r.Files[format], again.Files[format]), "%s is not byte-stable", format)
			}
			g := *r.Figure
			g.Name += "-" + styleName
			r.Figure = &g
			saveToGallery(t, r)
			golden := filepath.Join("testdata", g.Name+".svg")
			if *update {
				require.NoError(t, os.WriteFile(golden, r.Files["svg"], 0o644))
			}
			want, err := os.ReadFile(golden)
			require.NoError(t, err)
			require.Equal(t, string(want), string(r.Files["svg"]), "the drawing of %s changed: look at it, then run with -update", g.Name)
		}
	}
}

// The pgfpicture is valid TeX: groups and environments are closed, numbers have no exponents, and special characters
// are escaped.
func TestTeX(t *testing.T) {
	style, err := FindStyle("")
	require.NoError(t, err)
	c := newTeXCanvas(10, 10)
	c.SetLineWidth(1e-9)
	c.SetLineDash([]vg.Length{2e-7}, 1e-9)
	c.Translate(vg.Point{X: 3e-12, Y: 1})
	c.Rotate(1e-9)
	c.SetLineWidth(1)
	c.Stroke(vg.Path{{Type: vg.MoveComp, Pos: vg.Point{X: 1e-7, Y: 2}}, {Type: vg.LineComp, Pos: vg.Point{X: 4, Y: 1.23456789e-6}}, {Type: vg.CloseComp}})
	var tiny bytes.Buffer
	_, err = c.WriteTo(&tiny)
	require.NoError(t, err)
	require.NotRegexp(t, `\d[eE][-+]?\d`, tiny.String(), "TeX has no exponents")
	require.Contains(t, tiny.String(), `\pgflineto{\pgfpoint{0pt}{2pt}}`, "closed")
	for _, f := range sampleFigures() {
		f.Panels[0].Y.Label = `5 % of a_b {c} \d $e & #1 ~ ^ p99 ≤ 5ms`
		f.Panels[0].Categories = append([]string(nil), f.Panels[0].Categories...)
		r, err := Render(f, style, nil, "tex")
		require.NoError(t, err)
		saveToGallery(t, r)
		tex := string(r.Files["tex"])
		require.Contains(t, tex, `5 \% of a\_b \{c\} \textbackslash{}d \$e \& \#1 \textasciitilde{} \textasciicircum{} p99 $\leq$ 5ms`)
		require.Equal(t, strings.Count(tex, `\begin{pgfscope}`), strings.Count(tex, `\end{pgfscope}`))
		require.Equal(t, 1, strings.Count(tex, `\begin{pgfpicture}`))
		require.True(t, strings.HasSuffix(tex, "\\end{pgfpicture}\n"))
		require.NotContains(t, tex, "path-close")
		require.NotRegexp(t, `\d[eE][-+]?\d`, tex, "TeX has no exponents")
		require.NotContains(t, tex, "NaN")
		for i, line := range strings.Split(tex, "\n") {
			depth, escaped := 0, false
			for _, c := range line {
				switch {
				case escaped:
					escaped = false
				case c == '\\':
					escaped = true
				case c == '{':
					depth++
				case c == '}':
					depth--
				case c == '%':
					require.True(t, strings.HasPrefix(strings.TrimSpace(line), "%"), "line %d: %s", i+1, line)
				}
				if depth < 0 {
					t.Fatalf("line %d closes a brace that is not open: %s", i+1, line)
				}
			}
			require.Zero(t, depth, "line %d: %s", i+1, line)
		}
	}
}

func TestPDFDatesFollowSourceDateEpoch(t *testing.T) {
	style, err := FindStyle("")
	require.NoError(t, err)
	t.Setenv("SOURCE_DATE_EPOCH", "1700000000")
	r, err := Render(sampleFigures()[0], style, nil, "pdf")
	require.NoError(t, err)
	require.Contains(t, string(r.Files["pdf"]), "/CreationDate (D:20231114221320")
	require.Equal(t, 1, strings.Count(string(r.Files["pdf"]), "/CreationDate"))
	require.Greater(t, len(r.Files["pdf"]), 50_000, "fonts are embedded")
}

// No data can make drawing panic.
func TestBadDataNeverPanics(t *testing.T) {
	nan, inf := math.NaN(), math.Inf(1)
	sets := map[string][]Point{
		"empty":     nil,
		"one":       {At(5, 5)},
		"one at 1":  {At(1, 1)},
		"one at 0":  {At(0, 0)},
		"zeroes":    {At(0, 0), At(0, 0)},
		"NaN":       {At(nan, 1), At(1, nan), At(nan, nan)},
		"infinite":  {At(inf, 1), At(1, -inf)},
		"negative":  {At(-1, -1), At(-5, -3)},
		"equal":     {At(3, 7), At(3, 7)},
		"tiny":      {At(1e-300, 1e-300), At(2e-300, 1)},
		"huge":      {At(1e300, 1e300), At(1, 1)},
		"wide bars": {{X: 1, Y: 1, XLo: -5, XHi: 5, YLo: -1, YHi: 3}, {X: 2, Y: 2, XLo: nan, XHi: inf, YLo: 0, YHi: 2}},
		"crossed":   {{X: 1, Y: 1, XLo: 2, XHi: 0, YLo: 2, YHi: 0}},
	}
	style, err := FindStyle("")
	require.NoError(t, err)
	small := style
	small.DPI = 40
	for name, pts := range sets {
		for _, scale := range []Scale{Linear, Log, Log2, ""} {
			for _, categories := range [][]string{nil, {"a", "b"}} {
				f := &Figure{Name: "x", Panels: []Panel{{
					X: Axis{Label: "x", Scale: scale, FromZero: true}, Y: Axis{Label: "y", Scale: scale, Whole: true}, Categories: categories,
					Series:    []Series{{Name: "a", Points: pts, Line: true, Markers: true}, {Name: "b", Points: pts, Steps: true, Band: true}, {Name: "a", Points: pts, Line: true, Thin: true}},
					Guides:    []Guide{{"g", [][2]float64{{nan, 1}, {0, 0}, {1, 1}, {2, inf}}}},
					Shades:    []Shade{{From: nan, To: 1, Label: "s"}, {From: 2, To: 1, Label: "s"}, {To: inf, Label: "s"}, {From: -1, To: 1, Label: "a long label for a narrow interval", Name: "n", Hatched: true}},
					Marks:     []Mark{{X: nan, Label: "m"}, {X: 1, Label: "m", Top: true}},
					Reference: &nan,
				}}}
				formats := []string{"svg"}
				if scale == Log && categories == nil {
					// The raster and PDF canvases are slow; one scale is enough for them.
					formats = Formats()
				}
				r, err := Render(f, small, nil, formats...)
				require.NoError(t, err, "%s on %q", name, scale)
				_, err = r.CSV()
				require.NoError(t, err)
				_, err = r.JSON()
				require.NoError(t, err)
				_, err = r.Block()
				require.NoError(t, err)
			}
		}
	}
	r, err := Render(&Figure{Name: "none"}, style, nil, "svg", "png", "pdf")
	require.NoError(t, err)
	require.Contains(t, string(r.Files["svg"]), "no data")
}

func TestAnyDataIsDrawn(t *testing.T) {
	style, err := FindStyle("")
	require.NoError(t, err)
	rapid.Check(t, func(rt *rapid.T) {
		value := rapid.OneOf(rapid.Float64(), rapid.Float64Range(-10, 10), rapid.SampledFrom([]float64{0, 1, -1, math.NaN(), math.Inf(1), 1e-9, 1e9}))
		scales := rapid.SampledFrom([]Scale{Linear, Log, Log2})
		s := Series{Name: "a", Line: true, Markers: true}
		for i := rapid.IntRange(0, 6).Draw(rt, "n"); i > 0; i-- {
			s.Points = append(s.Points, Point{X: value.Draw(rt, "x"), Y: value.Draw(rt, "y"), XLo: value.Draw(rt, "xlo"), XHi: value.Draw(rt, "xhi"), YLo: value.Draw(rt, "ylo"), YHi: value.Draw(rt, "yhi")})
		}
		f := &Figure{Name: "x", Panels: []Panel{{X: Axis{Scale: scales.Draw(rt, "sx")}, Y: Axis{Scale: scales.Draw(rt, "sy")}, Series: []Series{s}}}}
		r, err := Render(f, style, nil, "svg")
		require.NoError(rt, err)
		require.NotContains(rt, string(r.Files["svg"]), "NaN")
		require.NotContains(rt, string(r.Files["svg"]), "Inf")
		for _, px := range r.Pixels {
			require.True(rt, isFinite(px.X) && isFinite(px.Y))
		}
	})
}

func TestCSVHoldsExactlyThePlottedPoints(t *testing.T) {
	f := &Figure{Name: "x", Panels: []Panel{{X: Axis{Scale: Log}, Y: Axis{Scale: Log}, Series: []Series{{Name: "a", Points: []Point{At(1, 0), At(2, 3), At(-1, 2), {X: 4, Y: 5, XLo: 4, XHi: 4, YLo: -1, YHi: 6, N: 7, Label: "l"}}}}}}}
	style, err := FindStyle("")
	require.NoError(t, err)
	r, err := Render(f, style, nil, "svg")
	require.NoError(t, err)
	b, err := r.CSV()
	require.NoError(t, err)
	require.Equal(t, "panel,series,line,x,y,x_lo,x_hi,y_lo,y_hi,saturated,runs,label,panel_title,mostly_backup,generator_limited,lower_bound,rejected_share\n"+
		"1,a,main,2,3,2,2,3,3,false,1,,,false,false,false,\n1,a,main,4,5,4,4,0.5,6,false,7,l,,false,false,false,\n", string(b))
	require.Len(t, r.Pixels, 2)
	require.Contains(t, r.Caption(), "2 points could not be shown")
	require.Contains(t, r.Caption(), "1 error bars reach below a logarithmic axis")
}

func TestPixelsAreWithinTheirPanel(t *testing.T) {
	style, err := FindStyle("acm-2col")
	require.NoError(t, err)
	for _, f := range sampleFigures() {
		r, err := Render(f, style, nil, "svg")
		require.NoError(t, err)
		require.Len(t, r.Areas, len(f.Panels))
		require.NotEmpty(t, r.Pixels)
		for _, p := range r.Pixels {
			a := r.Areas[p.Panel]
			require.GreaterOrEqual(t, p.X, a.X0-0.1)
			require.LessOrEqual(t, p.X, a.X1+0.1)
			require.GreaterOrEqual(t, p.Y, a.Y0-0.1)
			require.LessOrEqual(t, p.Y, a.Y1+0.1)
		}
		var block struct {
			Points []struct{ T string }
		}
		b, err := r.Block()
		require.NoError(t, err)
		require.NoError(t, json.Unmarshal(b, &block))
		require.Len(t, block.Points, len(r.Pixels))
		in := r.Inline()
		require.True(t, strings.HasPrefix(in, `<svg class="figure"`), "%.80s", in)
		require.Contains(t, in, "viewBox")
	}
}

// stylesFor returns the styles that a palette assigns to the given series.
func stylesFor(p *Palette, series ...Series) seriesStyles {
	f := &Figure{Panels: []Panel{{Series: series}}}
	p.addSeriesOf(f)
	return p.chooseStyles(f)
}

func TestNamesKeepTheirLook(t *testing.T) {
	p := NewPalette([]string{"a", "b", "c"})
	require.Equal(t, stylesFor(p, Series{Name: "b"})["b"], stylesFor(NewPalette([]string{"a", "b", "c"}), Series{Name: "c"}, Series{Name: "b"})["b"])
	require.NotEqual(t, stylesFor(p, Series{Name: "a"})["a"], stylesFor(p, Series{Name: "b"})["b"])
	var many []Series
	for i := 0; i < 24; i++ {
		many = append(many, Series{Name: fmt.Sprint(i)})
	}
	seen := map[string]bool{}
	for _, l := range stylesFor(NewPalette(nil), many...) {
		seen[fmt.Sprint(l)] = true
	}
	require.Len(t, seen, 24, "no two of 24 names look alike")
}

// A protocol has the same style in every suite, regardless of its series' name and of the other series.
func TestProtocolsLookTheSameEverywhere(t *testing.T) {
	by := func(axis string, names ...string) *Palette {
		p := NewPalette(names)
		p.axis = axis
		return p
	}
	pbft := protocolStyle("pbft").style()
	alone := stylesFor(by("protocol"), Series{Name: "pbft", Protocol: "pbft"})
	require.Equal(t, pbft, alone["pbft"])
	beside := stylesFor(by("variant", "Raft", "PBFT"), Series{Name: "Raft", Protocol: "etcd-raft"}, Series{Name: "PBFT", Protocol: "pbft"}, Series{Name: "limit"})
	require.Equal(t, pbft, beside["PBFT"])
	require.Equal(t, protocolStyle("etcd-raft").style(), beside["Raft"])
	require.NotContains(t, []color.RGBA{beside["PBFT"].colour, beside["Raft"].colour}, beside["limit"].colour)
	require.Equal(t, pbft, stylesFor(by("variant", "calm", "late"), Series{Name: "late", Protocol: "pbft"})["late"], "one line of one protocol")
	twice := stylesFor(by("protocol"), Series{Name: "pbft late", Protocol: "pbft"}, Series{Name: "pbft", Protocol: "pbft"}, Series{Name: "mine", Protocol: "mine"})
	require.Equal(t, pbft, twice["pbft"])
	require.NotEqual(t, twice["pbft"].colour, twice["pbft late"].colour)
	require.NotEqual(t, twice["pbft"].marker, twice["pbft late"].marker)
	require.Equal(t, protocolStyle("mine").style(), twice["mine"], "a protocol that is not built in")
	// Sizes of one protocol are told apart by the palette.
	sizes := stylesFor(by("n", "n = 4", "n = 7"), Series{Name: "n = 7", Protocol: "pbft"}, Series{Name: "n = 4", Protocol: "pbft"})
	require.NotEqual(t, sizes["n = 4"].colour, sizes["n = 7"].colour)

	require.Equal(t, "indigo", suite.ColourNames()[indigo])
}

func TestTicks(t *testing.T) {
	labels := func(a axisRange) string {
		var out []string
		for _, t := range a.ticks {
			if t.Label != "" {
				out = append(out, t.Label)
			}
		}
		return strings.Join(out, " ")
	}
	require.Equal(t, "0 10k 20k 30k 40k 50k", labels(linearAxis(3, 41000, true, false, 5)))
	require.Equal(t, "0 0.2 0.4 0.6 0.8 1.0", labels(linearAxis(0, 1, true, false, 5)))
	require.Equal(t, "0 1 2 3", labels(linearAxis(0, 3, true, true, 5)))
	require.Equal(t, "1 10 100 1k 10k", labels(logAxis(1, 20000, 8)))
	require.Equal(t, "1 2 5 10 20 50 100", labels(logAxis(1, 120, 8)))
	require.Equal(t, "0.5 1.0 1.5 2.0 2.5", labels(logAxis(0.53, 2.4, 8)))
	require.Equal(t, "4 7 10 16 25 40", labels(axisWithTicksAtValues([]float64{4, 7, 10, 16, 25, 40}, 0.055)))
	require.NotEmpty(t, labels(linearAxis(5, 5, false, false, 5)))
	require.NotEmpty(t, labels(logAxis(7, 7, 8)))
	require.Equal(t, "4", labels(axisWithTicksAtValues([]float64{4}, 0.055)))
}

const suiteText = `
suite: s
base: {clients: 8, workload: {kind: open, rate: 1k/s, timeout: 1s}, window: {warmup: 100ms, measure: 200ms}}
matrix:
  protocol: [alpha, beta]
  f: [1, 2, 3]
  workload.rate: [200/s, 1k/s, 2k/s, 4k/s, 8k/s]
  seed: {count: 6}
runs:
  - name: crash
    set: {protocol: alpha, workload.rate: 500/s, window: {warmup: 1s, measure: 11s, cooldown: 100ms}, faults: [{kind: crash, at: 4s, for: 2s, nodes: [0]}]}
    matrix: {seed: {count: 3}}
  - name: slow
    set: {protocol: alpha, workload.rate: 500/s}
    matrix: {variant: {calm: {}, big: {f: 4}, bigger: {f: 6}}, seed: {count: 6}}
figures:
  - {kind: tput-latency, by: protocol, y: latency_p50, band: latency_p99, where: {run: "", f: 1}, title: "Throughput and latency"}
  - {kind: tput-latency, name: by-n, by: n, where: {run: "", protocol: alpha}}
  - {kind: peak-n, by: protocol, cap: 50ms, where: {run: ""}}
  - {kind: latency-n, by: protocol, where: {run: "", workload.rate: 200/s}, band: latency_p99}
  - {kind: latency-n, name: latency-by-load, by: workload.rate, where: {run: "", protocol: alpha}}
  - {kind: messages-n, by: protocol, where: {run: "", workload.rate: 200/s}}
  - {kind: bytes-n, by: protocol, where: {run: "", workload.rate: 200/s}}
  - {kind: latency-cdf, by: n, where: {run: "", protocol: alpha, workload.rate: 1k/s}}
  - {kind: latency-tail, by: n, where: {run: "", protocol: alpha, workload.rate: 1k/s}}
  - {kind: fault-timeline, where: {run: crash}}
  - {kind: bars, by: variant, where: {run: slow}, y: latency_p50}
  - {kind: robustness, by: protocol, where: {run: "", f: 1}}
  - {kind: bars, name: nothing, by: variant, where: {run: none}}
`

var cachedRecords = sync.OnceValues(func() ([]*store.Record, error) { return recordSuite("s", suiteText) })

// recordSuite runs a suite and returns its stored records.
func recordSuite(name, text string) ([]*store.Record, error) {
	s, err := suite.Parse("s.yaml", []byte(text), "")
	if err != nil {
		return nil, err
	}
	cells, err := s.Expand(testrun.Catalog())
	if err != nil {
		return nil, err
	}
	st, err := store.Open(filepath.Join(dir, name))
	if err != nil {
		return nil, err
	}
	for _, c := range cells {
		out, err := testrun.Run(context.Background(), c.Scenario)
		if err != nil {
			return nil, err
		}
		stats.Judge(out, stats.DefaultGates)
		m := store.NewManifest(c.Scenario, "s", c.Axes, &store.Environment{Revision: store.Revision{Commit: "0123456789abcdef", Source: "git"}})
		m.Run = c.Run
		p, err := st.Begin(m)
		if err != nil {
			return nil, err
		}
		if err := p.Commit(out, result.OK, "", false); err != nil {
			return nil, err
		}
	}
	return st.Records()
}

var dir string

func TestMain(m *testing.M) {
	var err error
	if dir, err = os.MkdirTemp("", "figure"); err != nil {
		panic(err)
	}
	code := m.Run()
	if err := os.RemoveAll(dir); err != nil {
		panic(err)
	}
	os.Exit(code)
}

func suiteData(t *testing.T) *Data {
	t.Helper()
	records, err := cachedRecords()
	require.NoError(t, err)
	return dataOf(t, suiteText, records)
}

func dataOf(t *testing.T, text string, records []*store.Record) *Data {
	t.Helper()
	s, err := suite.Parse("s.yaml", []byte(text), "")
	require.NoError(t, err)
	groups, err := stats.Groups(records)
	require.NoError(t, err)
	return NewData(s, groups)
}

// At each latency, the band of a distribution spans the lowest to the highest run, and contains the merged line.
func TestDistributionBand(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var runs [][]int64
		var hs []*hdrhistogram.Histogram
		for range rapid.IntRange(1, 4).Draw(t, "runs") {
			values := rapid.SliceOfN(rapid.Int64Range(1, 2000), 1, 60).Draw(t, "latencies") // exact in a histogram
			h := hdrhistogram.New(1, 1e9, 3)
			for _, v := range values {
				require.NoError(t, h.RecordValue(v))
			}
			runs, hs = append(runs, values), append(hs, h)
		}
		tail := rapid.Bool().Draw(t, "tail")
		pts := distributionPoints(result.Merge(hs...), 0, tail)
		setBand(pts, hs, tail)
		for i, p := range pts {
			require.Equal(t, len(runs), p.N)
			if i == 0 && !tail { // where the line begins
				require.Equal(t, []float64{0, 0, 0}, []float64{p.YLo, p.Y, p.YHi})
				continue
			}
			lo, hi := math.Inf(1), math.Inf(-1)
			for _, values := range runs {
				below := 0
				for _, v := range values {
					if float64(v)/1e6 <= p.X {
						below++
					}
				}
				share := float64(below) / float64(len(values))
				if tail {
					share = math.Max(1-share, pts[len(pts)-1].Y)
				}
				lo, hi = math.Min(lo, share), math.Max(hi, share)
			}
			require.InDelta(t, lo, p.YLo, 1e-9)
			require.InDelta(t, hi, p.YHi, 1e-9)
			require.LessOrEqual(t, p.YLo, p.Y+1e-9)
			require.GreaterOrEqual(t, p.YHi, p.Y-1e-9)
		}
	})
}

func TestBuild(t *testing.T) {
	if testing.Short() {
		t.Skip("slow, and adds no coverage for the race detector; run without -short")
	}
	d := suiteData(t)
	d.Catalog = testrun.Catalog()
	style, err := FindStyle("")
	require.NoError(t, err)
	if *galleryDir == "" {
		style.DPI = 60
	}
	built := map[string]*Figure{}
	for _, f := range d.Suite.Figures {
		fig, err := Build(d, f)
		require.NoError(t, err)
		built[f.Name] = fig
		r, err := Render(fig, style, d.Palette(orElse(f.By, "protocol")), "svg", "png", "pdf")
		require.NoError(t, err)
		saveToGallery(t, r)
		require.NotContains(t, r.Caption(), "could not be shown")
		banded := f.Kind == "latency-cdf" || f.Kind == "latency-tail" || f.Kind == "fault-timeline"
		require.Equal(t, banded, strings.Contains(string(r.Stub()), "band=True"), f.Name)
		require.Less(t, len(r.Inline()), 100_000, f.Name)
		names, err := r.Write(t.TempDir(), nil)
		require.NoError(t, err)
		require.Len(t, names, 3)
	}
	tl := built["tput-latency"].Panels[0]
	require.Len(t, tl.Series, 4)
	require.Equal(t, []string{"alpha", "alpha", "beta", "beta"}, []string{tl.Series[0].Name, tl.Series[1].Name, tl.Series[2].Name, tl.Series[3].Name})
	require.Len(t, tl.Series[0].Points, 5)
	require.True(t, tl.Series[0].Points[4].Hollow, "8k/s is above the capacity of alpha")
	require.False(t, tl.Series[0].Points[0].Hollow)
	require.Equal(t, 6, tl.Series[0].Points[0].N)
	require.Contains(t, built["tput-latency"].Caption, "Throughput and latency. Workload micro; topology lan; CPU profile none; f = 1; 8 clients. "+
		"6 runs per point; medians with exact 95 % confidence intervals. Network-only model. Thin lines: 99th percentile latency.")
	require.Contains(t, built["tput-latency"].Caption, "Mode sim, revision 0123456789.")

	const faults = "Fault models differ: crash faults only for beta; Byzantine for the others."
	require.Contains(t, built["tput-latency"].Caption, faults)
	require.NotContains(t, built["by-n"].Caption, "Fault models", "one protocol")

	require.Len(t, built["by-n"].Panels[0].Series, 3)
	peak := built["peak-n"].Panels[0].Series[0].Points
	require.Len(t, peak, 3)
	require.Greater(t, peak[0].Y, peak[2].Y)
	require.Contains(t, built["peak-n"].Panels[0].Y.Label, "p99 ≤ 50ms")
	require.Len(t, built["latency-by-load"].Panels[0].Series, 5)
	msgs := built["messages-n"].Panels[0]
	require.Len(t, msgs.Guides, 2)
	require.InDelta(t, 2*16, msgs.Series[0].Points[0].Y, 1e-9)
	cdf := built["latency-cdf"].Panels[0].Series
	require.Len(t, cdf, 3)
	for _, s := range cdf {
		require.LessOrEqual(t, len(s.Points), maxVertices)
		require.Equal(t, 1.0, s.Points[len(s.Points)-1].Y)
		require.True(t, s.Band)
		require.Equal(t, 6, s.Points[0].N)
	}
	require.Contains(t, built["latency-cdf"].Caption, "6 runs per line.")
	require.Contains(t, built["latency-cdf"].Caption, "bands: its lowest and highest run at each latency")
	time := built["fault-timeline"]
	require.Len(t, time.Panels, 5)
	require.Equal(t, []Shade{{From: 4, To: 6, Label: "crash"}}, time.Panels[0].Shades)
	require.Len(t, time.Panels[0].Marks, 1)
	second := func(panel int) Point { return time.Panels[panel].Series[0].Points[1] }
	ops, sent, queue := second(0), second(2), second(3)
	require.InDelta(t, 16*ops.Y, sent.Y, 1, "four replicas with four messages each")
	require.InDelta(t, 3*ops.Y/1000, queue.Y, 1e-3, "the busiest replica, on average over the second")
	require.Equal(t, 0.0, time.Panels[4].Series[0].Points[0].Y)
	bars := built["bars"].Panels[0]
	require.Equal(t, []string{"calm", "big", "bigger"}, bars.Categories)
	require.Equal(t, 1.0, bars.Series[0].Points[0].Y)
	require.Greater(t, bars.Series[0].Points[1].Y, 1.0)
	require.Empty(t, built["nothing"].Panels[0].Series)

	_, err = Build(d, suite.Figure{Kind: "pie"})
	require.Error(t, err)
	_, err = FindStyle("a0-poster")
	require.Error(t, err)
}

func TestSeriesThatWouldHideEachOtherAreSplit(t *testing.T) {
	if testing.Short() {
		t.Skip("slow, and adds no coverage for the race detector; run without -short")
	}
	d := suiteData(t)
	fig, err := Build(d, suite.Figure{Kind: "latency-n", By: "protocol", Where: suite.Match{"run": ""}})
	require.NoError(t, err)
	require.Len(t, fig.Panels[0].Series, 10)
	require.Equal(t, "alpha rate = 200/s", fig.Panels[0].Series[0].Name)
}

func TestBarsSplitIntoSeriesAlongExtraAxes(t *testing.T) {
	const text = "{suite: b, base: {protocol: alpha, workload: {kind: open, timeout: 1s}, window: {warmup: 100ms, measure: 200ms}}, matrix: {variant: {calm: {}, big: {f: 4}}, workload.rate: [100/s, 300/s]}, figures: [{kind: tput-latency, by: variant}, {kind: bars, by: variant, y: latency_p50}]}"
	records, err := recordSuite("bars", text)
	require.NoError(t, err)
	d := dataOf(t, text, records)
	fig, err := Build(d, d.Suite.Figures[1])
	require.NoError(t, err)
	p := fig.Panels[0]
	require.Equal(t, []string{"calm", "big"}, p.Categories)
	require.Len(t, p.Series, 2)
	require.Equal(t, "alpha rate = 100/s", p.Series[0].Name)
	require.Equal(t, "alpha rate = 300/s", p.Series[1].Name)
	require.Len(t, p.Series[1].Points, 2)
}

func TestBarsByProtocolShowEveryProtocol(t *testing.T) {
	const text = `{suite: b, base: {workload: {kind: open, rate: 100/s}, window: {warmup: 100ms, measure: 200ms}},
matrix: {protocol: [alpha, beta]}, figures: [{kind: bars, by: protocol, y: latency_p50}]}`
	records, err := recordSuite("bars-by-protocol", text)
	require.NoError(t, err)
	d := dataOf(t, text, records)
	fig, err := Build(d, d.Suite.Figures[0])
	require.NoError(t, err)
	p := fig.Panels[0]
	require.Equal(t, []string{"alpha", "beta"}, p.Categories)
	require.Len(t, p.Series, 1)
	require.Len(t, p.Series[0].Points, 2)
}

// A figure is the same whether it is rendered alone or with all others.
func TestRenderOneMatchesRenderAll(t *testing.T) {
	if testing.Short() {
		t.Skip("slow, and adds no coverage for the race detector; run without -short")
	}
	style, err := FindStyle("")
	require.NoError(t, err)
	all, err := RenderAll(suiteData(t), style, "svg")
	require.NoError(t, err)
	for i, name := range Names(suiteData(t).Suite) {
		if name != "bars" && name != "by-n" {
			continue
		}
		one, err := RenderOne(suiteData(t), name, style, "svg")
		require.NoError(t, err)
		require.Equal(t, string(all[i].Files["svg"]), string(one.Files["svg"]), name)
	}
	_, err = RenderOne(suiteData(t), "pie", style, "svg")
	require.ErrorContains(t, err, `the suite has no figure "pie"; it has: tput-latency, by-n,`)
}

func BenchmarkRender(b *testing.B) {
	style, err := FindStyle("")
	require.NoError(b, err)
	f := sampleFigures()[0]
	for i := 0; i < b.N; i++ {
		_, err := Render(f, style, nil, "svg")
		require.NoError(b, err)
	}
}

// A timeline hatches the intervals of anarchy (more faults than XFT tolerates) on top of the shaded faults. The legend
// then explains both.
func TestTimelineShowsAnarchy(t *testing.T) {
	const text = "{suite: x, base: {protocol: alpha, workload: {kind: open, rate: 500/s, timeout: 1s}, window: {warmup: 1s, measure: 11s}, faults: [{kind: crash, at: 4s, for: 2s, nodes: [0]}]}, figures: [{kind: fault-timeline}]}"
	records, err := recordSuite("lawless", text)
	require.NoError(t, err)
	records[0].Result.Anarchy = []result.Anarchy{{FromS: 5e9, ToS: 55e8, Crashed: 1, NonCrash: 1}}
	d := dataOf(t, text, records)
	fig, err := Build(d, d.Suite.Figures[0])
	require.NoError(t, err)
	for _, p := range fig.Panels {
		require.Equal(t, []Shade{{From: 4, To: 6, Label: "crash", Name: "fault"}, {From: 5, To: 5.5, Name: "anarchy", Hatched: true}}, p.Shades)
	}
	require.Contains(t, fig.Caption, "Hatched is anarchy")
	style, err := FindStyle("")
	require.NoError(t, err)
	r, err := Render(fig, style, nil, "svg")
	require.NoError(t, err)
	require.Contains(t, string(r.Files["svg"]), ">anarchy<")
	require.Contains(t, string(r.Files["svg"]), ">fault<")
}

// With several faults, the marks show the length of each outage, because throughput may never recover fully.
func TestTimelineOfSeveralFaultsMarksOutages(t *testing.T) {
	const text = "{suite: x, base: {protocol: alpha, workload: {kind: open, rate: 500/s, timeout: 1s}, window: {warmup: 1s, measure: 11s}, faults: [{kind: crash, at: 4s, for: 2s, nodes: [0]}]}, figures: [{kind: fault-timeline}]}"
	records, err := recordSuite("outages", text)
	require.NoError(t, err)
	r := records[0].Result
	r.Faults = append(r.Faults, result.FaultInterval{Label: "crash", FromS: 8e9, ToS: 9e9})
	r.LongestOutageMS = 1500e6
	r.Outages = []result.Outage{{FromS: 4e9, ToS: 55e8}, {FromS: 8e9, ToS: 95e8}}
	d := dataOf(t, text, records)
	fig, err := Build(d, d.Suite.Figures[0])
	require.NoError(t, err)
	require.Equal(t, []Mark{{X: 5.5, Label: "1.5 s out"}, {X: 9.5, Label: "1.5 s out"}}, fig.Panels[0].Marks)
	require.NotContains(t, fig.Caption, "back means")
}

// In a plot against throughput, only latencies get a logarithmic axis, because they span orders of magnitude. The axis
// of any other metric starts at zero.
func TestOnlyLatenciesAreLogarithmicAgainstThroughput(t *testing.T) {
	if testing.Short() {
		t.Skip("slow, and adds no coverage for the race detector; run without -short")
	}
	d := suiteData(t)
	for y, want := range map[string]Axis{
		"latency_p99":  {Label: "99th percentile latency (ms)", Scale: Log},
		"msgs_per_req": {Label: "Messages (1/op)", FromZero: true},
	} {
		fig, err := Build(d, suite.Figure{Kind: "tput-latency", Where: suite.Match{"run": ""}, Y: y})
		require.NoError(t, err)
		require.Equal(t, want, fig.Panels[0].Y)
	}
}

// Published points are drawn as thin lines, in the same style as the corresponding measured series.
func TestPublishedPointsAreDrawn(t *testing.T) {
	d := suiteData(t)
	fig, err := Build(d, suite.Figure{Kind: "tput-latency", Where: suite.Match{"run": ""}, Published: suite.Curves{{Series: "beta", Points: [][2]float64{{100, 5}, {200, 7}}}}})
	require.NoError(t, err)
	all := fig.Panels[0].Series
	last := all[len(all)-1]
	require.Equal(t, []any{"beta", true, false}, []any{last.Name, last.Thin, last.Markers})
	require.Equal(t, []float64{100, 5, 200, 7}, []float64{last.Points[0].X, last.Points[0].Y, last.Points[1].X, last.Points[1].Y})
	require.Contains(t, fig.Caption, "Thin lines: as published.")
}
