// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"image"
	"image/color"
	"time"
)

// The colours of the simulated scene, as indexes into scenePalette.
const (
	sceneSky = iota
	sceneRoad
	sceneWhite
	sceneBlack
	scenePavement
	sceneHouse
	sceneCar = sceneHouse + 3
)

var scenePalette = color.Palette{
	color.RGBA{186, 220, 242, 255},
	color.Gray{84},
	color.Gray{245},
	color.Gray{28},
	color.Gray{176},
	color.RGBA{196, 142, 112, 255},
	color.RGBA{222, 200, 160, 255},
	color.RGBA{136, 152, 172, 255},
	color.RGBA{204, 62, 54, 255},
	color.RGBA{48, 108, 196, 255},
	color.RGBA{236, 190, 58, 255},
}

// drawStreetScene draws a street with moving cars on a grid of 160 by 90. A bar code of the time makes each frame
// unique.
func drawStreetScene(lines int, now time.Time) image.Image {
	width := lines * 16 / 9
	img := image.NewPaletted(image.Rect(0, 0, width, lines), scenePalette)
	fill := func(x, y, w, h, colour int) {
		r := image.Rect(x*width/160, y*lines/90, (x+w)*width/160, (y+h)*lines/90).Intersect(img.Rect)
		first := img.Pix[img.PixOffset(r.Min.X, r.Min.Y):][:r.Dx()]
		for i := range first {
			first[i] = byte(colour)
		}
		for row := r.Min.Y + 1; row < r.Max.Y; row++ {
			copy(img.Pix[img.PixOffset(r.Min.X, row):], first)
		}
	}
	fill(0, 50, 160, 40, scenePavement)
	fill(0, 55, 160, 29, sceneRoad)
	for i := range 8 {
		top := 10 + i*5%4*7
		fill(20*i+1, top, 18, 50-top, sceneHouse+i%3)
		for y := top + 3; y < 45; y += 7 {
			fill(20*i+4, y, 4, 4, sceneSky)
			fill(20*i+12, y, 4, 4, sceneSky)
		}
		fill(20*i+5, 69, 10, 1, sceneWhite)
	}
	for i := range 4 {
		x, y := (int(now.UnixMilli()/120%200)+57*i)%200-20, 72
		if i%2 == 1 {
			x, y = 140-x, 57
		}
		fill(x+4, y, 11, 4, sceneCar+i%3)
		fill(x+5, y+1, 9, 3, sceneSky)
		fill(x, y+4, 19, 4, sceneCar+i%3)
		fill(x+3, y+7, 3, 3, sceneBlack)
		fill(x+13, y+7, 3, 3, sceneBlack)
	}
	for bit := range 48 {
		fill(110+bit, 86, 1, 2, sceneWhite+int(now.UnixNano()>>bit&1))
	}
	return img
}
