// SPDX-License-Identifier: Apache-2.0

package page

import (
	"fmt"

	"github.com/edgebft/edgebft/workloads/market"
)

// chart is a line chart. Its size is in SVG units.
type chart struct {
	Width, Height float64
	Curve         string // the points of an SVG polyline
	Low, High     string
}

// chartOf plots readings over time. It returns nil for fewer than two readings.
func chartOf(readings []market.Reading) *chart {
	if len(readings) < 2 {
		return nil
	}
	c := &chart{Width: 640, Height: 140}
	low, high := readings[0].Value, readings[0].Value
	for _, r := range readings {
		low, high = min(low, r.Value), max(high, r.Value)
	}
	from, to := readings[0].Time, readings[len(readings)-1].Time
	valueRange := max(float64(high)-float64(low), 1)
	for _, r := range readings {
		x := float64(r.Time-from) / max(float64(to-from), 1)
		y := (float64(high) - float64(r.Value)) / valueRange
		c.Curve += fmt.Sprintf("%.1f,%.1f ", 4+x*(c.Width-8), 6+y*(c.Height-12))
	}
	c.Low, c.High = formatSigned(low), formatSigned(high)
	return c
}

func formatSigned(v int64) string {
	if v < 0 {
		return "−" + groupDigits(-uint64(v))
	}
	return groupDigits(uint64(v))
}
