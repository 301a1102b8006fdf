// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
)

// gossipGroup returns a group with one gossip run, at the given axis value.
func gossipGroup(axis, value string, g *result.Gossip) *stats.Group {
	return &stats.Group{
		Scenario: scenario.Default(), Axes: []scenario.Axis{{Path: axis, Value: value}},
		Records: []*store.Record{{Result: &result.Result{Gossip: g}}},
	}
}

// The bars of one category are stacked, and their total height is the sum.
func TestCausesAreStacked(t *testing.T) {
	b := &builder{data: NewData(nil, nil), spec: suite.Figure{By: "variant"}, groups: []*stats.Group{
		gossipGroup("variant", "a", &result.Gossip{Causes: result.CausesKbps{Payload: 500e6, Monitoring: 40e6, Transport: 60e6}}),
		gossipGroup("variant", "b", &result.Gossip{Causes: result.CausesKbps{Payload: 300e6}}),
	}}
	b.splitIntoFacets()
	p := b.plotUploadCauses()[0]
	require.Equal(t, []string{"a", "b"}, p.Categories)
	bounds := map[string][][2]float64{}
	for _, s := range p.Series {
		for _, pt := range s.Points {
			bounds[s.Name] = append(bounds[s.Name], [2]float64{pt.YLo, pt.Y})
		}
	}
	require.Equal(t, map[string][][2]float64{"content": {{0, 500}, {0, 300}}, "monitoring": {{500, 540}}, "packets": {{540, 600}}}, bounds)
	style, err := FindStyle("")
	require.NoError(t, err)
	_, err = Render(&Figure{Name: "x", Panels: []Panel{p}}, style, nil, "svg")
	require.NoError(t, err)
}

// Axis values are parsed as numbers without their unit. A non-numeric value is an error.
func TestMetricAgainstAnAxis(t *testing.T) {
	share := func(v result.Fixed) *result.Gossip { return &result.Gossip{Delivery: result.Delivery{Mean: v}} }
	b := &builder{
		data: NewData(nil, nil), spec: suite.Figure{By: "protocol", X: "loss", Y: "delivery", Published: suite.Curves{{Series: "paper", Points: [][2]float64{{1, 0.9}}}}},
		groups: []*stats.Group{gossipGroup("loss", "5%", share(800_000)), gossipGroup("loss", "0.1%", share(1e6))},
	}
	b.splitIntoFacets()
	panels, err := b.plotAgainstAxis()
	require.NoError(t, err)
	s := panels[0].Series
	require.Len(t, s, 2)
	require.Equal(t, [][2]float64{{0.1, 1}, {5, 0.8}}, [][2]float64{{s[0].Points[0].X, s[0].Points[0].Y}, {s[0].Points[1].X, s[0].Points[1].Y}})
	require.True(t, s[1].Thin)

	b.groups = []*stats.Group{gossipGroup("loss", "much", share(0))}
	b.splitIntoFacets()
	_, err = b.plotAgainstAxis()
	require.ErrorContains(t, err, `is "much", which is not a number`)
}

func TestAxisValuesWithUnitsShareOneScale(t *testing.T) {
	for text, want := range map[string]float64{
		"7.2Mbit/s": 7.2, "500kbit/s": 0.5, "36us": 0.036, "4MiB": 4096, "10%": 10, "1000ppm": 0.1,
	} {
		got, _, err := parseAxisValue(text)
		require.NoError(t, err)
		require.InDelta(t, want, got, 1e-9, text)
	}
}

// The variant with zero-knowledge proofs discloses less than the published protocol, whose curve is drawn too.
func TestDisclosureIsCalculated(t *testing.T) {
	f, err := Build(NewData(nil, nil), suite.Figure{Kind: "disclosure"})
	require.NoError(t, err)
	at := func(name string, thin bool, x float64) float64 {
		for _, s := range f.Panels[0].Series {
			for _, p := range s.Points {
				if s.Name == name && s.Thin == thin && p.X == x {
					return p.Y
				}
			}
		}
		return -1
	}
	require.InDelta(t, 28.6, at("faithful", false, 10), 1)
	require.InDelta(t, 20.6, at("faithful", true, 10), 0)
	require.InDelta(t, 19.4, at("proof", false, 10), 1)
}
