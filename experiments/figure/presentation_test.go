// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"slices"
	"testing"

	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/stretchr/testify/require"
	"gonum.org/v1/plot/vg"
)

// buildAndRender builds and draws the figure that a suite describes.
func buildAndRender(t *testing.T, d *Data, text string) (*Figure, *Rendered) {
	t.Helper()
	s, err := suite.Parse("s.yaml", []byte("{suite: s, base: {protocol: alpha}, matrix: {protocol: [alpha, beta], workload.rate: [1/s, 2/s]}, figures: ["+text+"]}"), "")
	require.NoError(t, err)
	f, err := Build(d, s.Figures[0])
	require.NoError(t, err)
	style, err := FindStyle("")
	require.NoError(t, err)
	formats := []string{"svg"}
	if *galleryDir != "" {
		formats = append(formats, "png")
	}
	r, err := Render(f, style, d.Palette(seriesAxis(s.Figures[0])), formats...)
	require.NoError(t, err)
	saveToGallery(t, r)
	return f, r
}

func TestFiguresApplyPresentationSettings(t *testing.T) {
	if testing.Short() {
		t.Skip("slow, and adds no coverage for the race detector; run without -short")
	}
	d := suiteData(t)
	f, r := buildAndRender(t, d, `{kind: tput-latency, name: styled, where: {run: "", f: 1}, heading: For slides, x_label: "op/s", y_label: ms, y_scale: linear, y_max: 20, x_min: 100,
		order: [beta], names: {alpha: Alpha, gamma: Gamma}, colours: {beta: orange, alpha: "#102030"}, width: 100mm, height: 50mm}`)
	p := f.Panels[0]
	require.Equal(t, []string{"beta", "Alpha"}, []string{p.Series[0].Name, p.Series[1].Name})
	require.Equal(t, []string{"op/s", "ms"}, []string{p.X.Label, p.Y.Label})
	require.Equal(t, Linear, p.Y.Scale)
	require.InDelta(t, 100, float64(r.Width/vg.Millimeter), 1e-6)
	require.InDelta(t, 50, float64(r.Height/vg.Millimeter), 1e-6)
	y := r.layout.plots[0].Y
	require.Equal(t, []float64{0, 20}, []float64{y.Min, y.Max}, "from zero, to the limit")
	require.Equal(t, 100.0, r.layout.plots[0].X.Min)
	require.Equal(t, colours[4], r.seriesStyles["beta"].colour)
	require.Equal(t, uint8(0x10), r.seriesStyles["Alpha"].colour.R)
	require.Equal(t, protocolStyle("alpha").marker, r.seriesStyles["Alpha"].marker)
	require.Contains(t, string(r.Files["svg"]), ">For slides<")
	require.Contains(t, r.Caption(), "No series is called gamma; there are: alpha, beta.")
	require.Contains(t, r.Caption(), "lie beyond the limits of the axes")

	f, _ = buildAndRender(t, d, `{kind: latency-cdf, name: by-value, by: workload.rate, where: {run: "", f: 1, protocol: alpha}, names: {1k/s: light load}, order: [8k/s]}`)
	require.Equal(t, "rate = 8k/s", f.Panels[0].Series[0].Name)
	require.True(t, slices.ContainsFunc(f.Panels[0].Series, func(s Series) bool { return s.Name == "light load" }), "a series can be renamed by its axis value")

	f, _ = buildAndRender(t, d, `{kind: fault-timeline, name: two-panels, where: {run: crash}, panels: [throughput, view]}`)
	require.Equal(t, []string{"throughput", "view"}, []string{f.Panels[0].Name, f.Panels[1].Name})
}

// Protocols with the same faults share a timeline. The caption counts the configurations with other faults.
func TestTimelineComparesProtocols(t *testing.T) {
	const text = `{suite: x, base: {workload: {kind: open, rate: 500/s, timeout: 1s}, window: {warmup: 1s, measure: 11s}, faults: [{kind: crash, at: 4s, for: 2s, nodes: [0]}]},
		matrix: {protocol: [beta, alpha], seed: [1, 2]}, runs: [{name: later, set: {protocol: alpha, faults: [{kind: crash, at: 7s, for: 2s, nodes: [0]}]}}],
		figures: [{kind: fault-timeline, name: compared, names: {alpha: Alpha}}]}`
	records, err := recordSuite("compared", text)
	require.NoError(t, err)
	d := dataOf(t, text, records)
	f, err := Build(d, d.Suite.Figures[0])
	require.NoError(t, err)
	require.Len(t, f.Panels, 5)
	for _, p := range f.Panels {
		require.Equal(t, []string{"beta", "Alpha"}, []string{p.Series[0].Name, p.Series[1].Name}, "in the order of the file")
		require.False(t, p.Series[0].Silent, "the legend identifies the series")
		require.Len(t, p.Shades, 1)
		require.Empty(t, p.Marks)
	}
	require.Contains(t, f.Caption, "Back: beta after 3 s, Alpha after 3 s.")
	require.Contains(t, f.Caption, "1 configurations with other faults match as well")
	require.Contains(t, f.Caption, "Bands span the runs")
}

// Every kind of panel can be drawn when a suite requests the minimum size.
func TestSmallFiguresAreDrawn(t *testing.T) {
	style, err := FindStyle("slides")
	require.NoError(t, err)
	style.DPI = 40
	for _, f := range sampleFigures() {
		f.Width, f.Height, f.Heading = 40*vg.Millimeter, 30*vg.Millimeter, "A heading of several words that needs more than one line"
		r, err := Render(f, style, nil, Formats()...)
		require.NoError(t, err)
		require.NotContains(t, string(r.Files["svg"]), "NaN")
		require.Contains(t, r.Caption(), "because 40 by 30 mm leave no room between its axes")
		for _, a := range r.Areas {
			require.Greater(t, a.X1-a.X0, 16.0, f.Name)
			require.Greater(t, a.Y1-a.Y0, 16.0, f.Name)
		}
		require.NotEmpty(t, r.Stub())
	}
}
