// SPDX-License-Identifier: Apache-2.0

package page

import (
	"fmt"
	"image"
	"math"
	"slices"
)

// Sizes on the map, in SVG units.
const (
	mapSize     = 280
	mapMargin   = 36
	dotRadius   = 5
	letterWidth = 6 // on average
	labelHeight = 12
)

const (
	maxLabelLetters = 20
	minMapDegrees   = 0.004 // the minimum extent, for a map with a single device
)

// deviceMap is a square map of device positions.
type deviceMap struct {
	Size  int
	Lines []gridLine
	Dots  []mapDot
}

type gridLine struct {
	X1, Y1, X2, Y2, TextX, TextY int
	Text                         string
}

// mapDot is a device on the map. Label is empty if there is no room for it on the map.
type mapDot struct {
	image.Point
	Title, Label string
	Box          image.Rectangle // the label's bounds
	Sale         bool
}

// mapOf returns a map of the devices' positions, or nil if no device has a position.
func mapOf(cards []deviceCard) *deviceMap {
	cards = slices.DeleteFunc(slices.Clone(cards), func(g deviceCard) bool { return !hasPosition(g.lat, g.lon) })
	if len(cards) == 0 {
		return nil
	}
	south, north, west, east := math.Inf(1), math.Inf(-1), math.Inf(1), math.Inf(-1)
	for i := range cards {
		lat, lon := float64(cards[i].lat)/1000, float64(cards[i].lon)/1000
		south, north, west, east = min(south, lat), max(north, lat), min(west, lon), max(east, lon)
	}
	midLat, midLon := (south+north)/2, (west+east)/2
	// A degree of longitude is shorter than a degree of latitude. The lower bound keeps the map readable at the poles.
	lonScale := max(math.Cos(midLat*math.Pi/180), 0.1)
	height := max(north-south, (east-west)*lonScale, minMapDegrees)
	width := height / lonScale
	x := func(lon float64) int { return mapSize/2 + int((lon-midLon)/width*(mapSize-2*mapMargin)) }
	y := func(lat float64) int { return mapSize/2 - int((lat-midLat)/height*(mapSize-2*mapMargin)) }
	m := &deviceMap{Size: mapSize}
	var taken []image.Rectangle
	step := niceStep(width / 3.5)
	for lon := math.Ceil((midLon-width/2)/step) * step; lon <= midLon+width/2; lon += step {
		text := coordinateLabel(math.Remainder(lon, 360), step, "E", "W")
		m.Lines = append(m.Lines, gridLine{x(lon), 0, x(lon), mapSize, x(lon) - 20, mapSize - 5, text})
	}
	step = niceStep(height / 3.5)
	for lat := math.Ceil(max(midLat-height/2, -90)/step) * step; lat <= min(midLat+height/2, 90); lat += step {
		text := coordinateLabel(lat, step, "N", "S")
		m.Lines = append(m.Lines, gridLine{0, y(lat), mapSize, y(lat), 3, y(lat) - 6, text})
		taken = append(taken, image.Rect(0, y(lat)-14, 50, y(lat)-6))
	}
	for i := range cards {
		g := &cards[i]
		p := image.Pt(x(float64(g.lon)/1000), y(float64(g.lat)/1000))
		m.Dots = append(m.Dots, mapDot{Point: p, Title: g.Title, Sale: g.Sale})
		taken = append(taken, image.Rectangle{Min: p, Max: p}.Inset(-dotRadius))
	}
	for i := range m.Dots {
		m.Dots[i].placeLabel(taken)
		taken = append(taken, m.Dots[i].Box)
	}
	return m
}

// placeLabel puts the title at the first position around the dot where it overlaps nothing.
func (d *mapDot) placeLabel(taken []image.Rectangle) {
	text := []rune(d.Title)
	if len(text) > maxLabelLetters {
		text = append(text[:maxLabelLetters-1], '…')
	}
	const gap = dotRadius + 2
	w, h := len(text)*letterWidth, labelHeight
	for _, offset := range [][2]int{
		{-w / 2, -gap - h},
		{-w / 2, gap},
		{gap, -h / 2},
		{-gap - w, -h / 2},
		{-gap, -gap - h},
		{-gap, gap},
		{gap - w, -gap - h},
		{gap - w, gap},
	} {
		box := image.Rect(0, 0, w, h).Add(d.Point).Add(image.Pt(offset[0], offset[1]))
		if box.In(image.Rect(0, 0, mapSize, mapSize)) && !slices.ContainsFunc(taken, box.Overlaps) {
			d.Label, d.Box = string(text), box
			return
		}
	}
}

// Centre returns the middle of the label.
func (d mapDot) Centre() image.Point { return d.Box.Min.Add(d.Box.Max).Div(2) }

// niceStep returns the smallest number that is at least v and equals 1, 2 or 5 times a power of ten.
func niceStep(v float64) float64 {
	power := math.Pow(10, math.Floor(math.Log10(v)))
	for _, m := range []float64{1, 2, 5} {
		if m*power >= v {
			return m * power
		}
	}
	return 10 * power
}

// coordinateLabel formats a coordinate with as many decimals as the grid's step needs.
func coordinateLabel(v, step float64, positive, negative string) string {
	digits := max(0, int(math.Ceil(-math.Log10(step)-1e-9)))
	side := positive
	if v < 0 {
		side = negative
	}
	return fmt.Sprintf("%.*f° %s", digits, math.Abs(v), side)
}
