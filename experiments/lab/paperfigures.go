// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"
	"math"
	"os"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/figure"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
)

// draw writes the figures for the reproduced targets (published figures and tables) into dir. Each target with
// published numbers gets a comparison figure. Each target also gets the suite's figures that show its cells or its
// published points.
func (p *paperSuite) draw(x *paperOutcome, data *figure.Data, dir string) error {
	if err := loadFonts(); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	style, err := figure.FindStyle("acm-2col")
	if err != nil {
		return err
	}
	write := func(r *figure.Rendered, name string) error {
		r.Figure.Name = name
		files, err := r.Write(dir, store.Replace)
		x.figureFiles = append(x.figureFiles, files...)
		return err
	}
	byID := map[string][]stats.Beside{}
	var ids []string
	for _, b := range x.comparisons {
		if byID[b.ID] == nil {
			ids = append(ids, b.ID)
		}
		byID[b.ID] = append(byID[b.ID], b)
	}
	for _, id := range ids {
		r, err := figure.Render(comparisonFigure(id, byID[id]), style, nil, "svg")
		if err != nil {
			return err
		}
		if err := write(r, strings.ReplaceAll(id, ":", "-")); err != nil {
			return err
		}
	}
	for _, t := range p.targets {
		for _, name := range p.figuresOf(&t) {
			r, err := figure.RenderOne(data, name, style, "svg")
			if err != nil {
				return err
			}
			if err := write(r, p.name+"-"+t.ID+"-"+name); err != nil {
				return err
			}
		}
	}
	return nil
}

// figuresOf names the figures of the suite that belong to a target.
func (p *paperSuite) figuresOf(t *suite.Target) []string {
	var names []string
	for _, x := range t.Published {
		if x.Figure != "" && !slices.Contains(names, x.Figure) {
			names = append(names, x.Figure)
		}
	}
	if len(t.Claims) == 0 {
		return names
	}
	needed := p.neededCells([]suite.Target{*t})
	for _, f := range p.suite.Figures {
		if slices.ContainsFunc(needed, f.Shows) {
			names = append(names, f.Name)
		}
	}
	return names
}

// comparisonFigure plots the ratios of measured to published numbers.
func comparisonFigure(id string, list []stats.Beside) *figure.Figure {
	one := 1.0
	panel := figure.Panel{Y: figure.Axis{Label: "Measured / published", FromZero: true}, Reference: &one}
	for _, b := range list {
		if n := len(panel.Series); n == 0 || panel.Series[n-1].Name != b.Text {
			panel.Series = append(panel.Series, figure.Series{Name: b.Text})
		}
		s := &panel.Series[len(panel.Series)-1]
		x := slices.Index(panel.Categories, b.Of)
		if x < 0 {
			x = len(panel.Categories)
			panel.Categories = append(panel.Categories, b.Of)
		}
		if math.IsNaN(b.Here) {
			continue
		}
		pt := figure.At(float64(x), b.Here/b.Published)
		if b.HasCI {
			pt.YLo, pt.YHi = b.Lo/b.Published, b.Hi/b.Published
		}
		pt.N, pt.Label = b.N, fmt.Sprintf("measured %s, published %s %s: %s", stats.Number(b.Here), stats.Number(b.Published), b.Unit, b.Verdict())
		s.Points = append(s.Points, pt)
	}
	return &figure.Figure{Name: id, Kind: "published", Caption: "Measured numbers as shares of the published ones; 1 is the same.", Panels: []figure.Panel{panel}}
}
