// SPDX-License-Identifier: Apache-2.0

package page

import (
	"fmt"
	"math"
	"slices"

	"github.com/edgebft/edgebft/workloads/market"
)

// chart is a drawing of a size, in units of SVG.
type chart struct {
	Width, Height float64
	Lines         []line
	Dots          []dot
	Curve         string // points of a line through all values
	Low, High     string
}

// line is one of the grid, with what it stands for.
type line struct {
	X1, Y1, X2, Y2, TextX, TextY float64
	Text                         string
}

// dot is a device on the map.
type dot struct {
	X, Y  float64
	ID    string
	Title string
	Sale  bool
}

const (
	mapWidth = 640.0
	margin   = 28.0  // of the map, so that no dot is cut
	widest   = 130.0 // of what is written beside a line, on telephones
)

// mapOf draws devices where they are. Without any, there is no map.
func mapOf(devices []device) *chart {
	devices = slices.DeleteFunc(slices.Clone(devices), func(d device) bool { return !located(d.lat, d.lon) })
	if len(devices) == 0 {
		return nil
	}
	south, north, west, east := math.Inf(1), math.Inf(-1), math.Inf(1), math.Inf(-1)
	for i := range devices {
		lat, lon := float64(devices[i].lat)/1000, float64(devices[i].lon)/1000
		south, north, west, east = min(south, lat), max(north, lat), min(west, lon), max(east, lon)
	}
	// A degree of longitude is shorter than one of latitude, but the map stays readable at the poles.
	narrow := max(math.Cos((south+north)/2*math.Pi/180), 0.1)
	const least = 0.01 // degrees, so that a single device has surroundings
	widen := func(low, high *float64, to float64) {
		if more := to - (*high - *low); more > 0 {
			*low, *high = *low-more/2, *high+more/2
		}
	}
	widen(&south, &north, least)
	widen(&west, &east, least/narrow)
	// The map is twice as wide as high.
	widen(&south, &north, (east-west)*narrow/2)
	widen(&west, &east, 2*(north-south)/narrow)
	scale := (mapWidth - 2*margin) / (east - west)
	c := &chart{Width: mapWidth, Height: math.Round(2*margin + (north-south)*scale/narrow)}
	x := func(lon float64) float64 { return math.Round(margin + (lon-west)*scale) }
	y := func(lat float64) float64 { return math.Round(margin + (north-lat)*scale/narrow) }
	step := nice((east - west) / 6) // four lines or more
	for lon := math.Ceil(west/step) * step; lon <= east; lon += step {
		l := line{x(lon), 0, x(lon), c.Height, x(lon) + 4, c.Height - 6, label(lon, step, "E", "W")}
		if x(lon) > mapWidth-widest { // it would be cut
			l.Text = ""
		}
		c.Lines = append(c.Lines, l)
	}
	for lat := math.Ceil(south/step) * step; lat <= north; lat += step {
		c.Lines = append(c.Lines, line{0, y(lat), c.Width, y(lat), 4, y(lat) - 4, label(lat, step, "N", "S")})
	}
	for i := range devices {
		d := &devices[i]
		c.Dots = append(c.Dots, dot{x(float64(d.lon) / 1000), y(float64(d.lat) / 1000), d.ID, d.Title, d.Sale})
	}
	return c
}

// nice returns 1, 2 or 5 times a power of ten, at least v.
func nice(v float64) float64 {
	power := math.Pow(10, math.Floor(math.Log10(v)))
	for _, m := range []float64{1, 2, 5} {
		if m*power >= v {
			return m * power
		}
	}
	return 10 * power
}

// label writes a coordinate with as many digits as its step needs.
func label(v, step float64, positive, negative string) string {
	digits := max(0, int(math.Ceil(-math.Log10(step)-1e-9)))
	side := positive
	if v < 0 {
		side = negative
	}
	return fmt.Sprintf("%.*f° %s", digits, math.Abs(v), side)
}

// curveOf draws readings over their times. It takes two to make a line.
func curveOf(readings []market.Reading) *chart {
	if len(readings) < 2 {
		return nil
	}
	c := &chart{Width: mapWidth, Height: 140}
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
