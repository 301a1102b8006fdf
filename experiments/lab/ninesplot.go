// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/figure"
	"github.com/edgebft/edgebft/internal/base/strict"
)

// plotNines plots the consistency and availability of CFT, XFT and BFT against the parameter that has more than one
// value.
func plotNines(path string, params []*ninesParam, points []ninesPoint) error {
	format := strings.TrimPrefix(filepath.Ext(path), ".")
	if !slices.Contains(figure.Formats(), format) {
		return exit.Errorf(exit.Usage, "--plot %s must end in .%s%s", path, strings.Join(figure.Formats(), ", ."), strict.Suggest(format, figure.Formats()))
	}
	var x *ninesParam
	var fixed []string
	for _, p := range params {
		switch {
		case p.lo == p.hi:
			fixed = append(fixed, fmt.Sprintf("%s=%d", p.flag, p.lo))
		case x != nil:
			return exit.Errorf(exit.Usage, "--plot draws against one parameter, but --%s and --%s have ranges; give one of them a single value", x.flag, p.flag)
		default:
			x = p
		}
	}
	if x == nil {
		return exit.Errorf(exit.Usage, "--plot draws against a parameter with a range, but none has one; for example --%s 3..8", params[len(params)-1].flag)
	}
	f := &figure.Figure{Name: "nines", Kind: "nines"}
	for i, property := range ninesProperties {
		panel := figure.Panel{
			X: figure.Axis{Label: ninesAxisLabels[x.flag] + " (" + strings.Join(fixed, ", ") + ")", Whole: true, Tight: true},
			Y: figure.Axis{Label: property + " (nines)", Whole: true, FromZero: true},
		}
		for j, model := range ninesModels {
			s := figure.Series{Name: model, Line: true, Markers: true}
			for _, pt := range points {
				s.Points = append(s.Points, figure.At(float64(*x.field(&pt)), float64(pt.values()[i][j])))
			}
			panel.Series = append(panel.Series, s)
		}
		f.Panels = append(f.Panels, panel)
	}
	style, err := figure.FindStyle("")
	if err != nil {
		return err
	}
	r, err := figure.Render(f, style, nil, format)
	if err != nil {
		return err
	}
	return writeNewFile(path, r.Files[format])
}

// ninesAxisLabels is the label of the axis for a parameter, by its flag.
var ninesAxisLabels = map[string]string{
	"t":       "tolerated faults t",
	"benign":  "nines benign",
	"correct": "nines correct",
	"sync":    "nines synchronous",
	"avail":   "nines available",
}
