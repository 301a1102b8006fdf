// SPDX-License-Identifier: Apache-2.0

package page

import (
	"fmt"

	"github.com/edgebft/edgebft/workloads/market"
)

// chart is a drawing of a size, in units of SVG.
type chart struct {
	Width, Height float64
	Curve         string // points of a line through all values
	Low, High     string
}

// curveOf draws readings over their times. It takes two to make a line.
func curveOf(readings []market.Reading) *chart {
	if len(readings) < 2 {
		return nil
	}
	c := &chart{Width: 640, Height: 140}
	low, high := readings[0].Value, readings[0].Value
	for _, r := range readings {
		low, high = min(low, r.Value), max(high, r.Value)
	}
	from, to := readings[0].Time, readings[len(readings)-1].Time
	over := max(float64(high)-float64(low), 1)
	for _, r := range readings {
		x := float64(r.Time-from) / max(float64(to-from), 1)
		y := (float64(high) - float64(r.Value)) / over
		c.Curve += fmt.Sprintf("%.1f,%.1f ", 4+x*(c.Width-8), 6+y*(c.Height-12))
	}
	c.Low, c.High = signed(low), signed(high)
	return c
}

func signed(v int64) string {
	if v < 0 {
		return "−" + grouped(-uint64(v))
	}
	return grouped(uint64(v))
}
