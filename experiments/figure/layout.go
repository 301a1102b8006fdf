// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"math"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/vg"

	"github.com/edgebft/edgebft/experiments/internal/display"
)

// layout places the parts of a figure: heading and legend on top, and below them a grid of stacks of panels.
type layout struct {
	f            *Figure
	style        Style
	seriesStyles seriesStyles
	heading      []string
	legend       []legendEntry
	// legendRowCount and legendTextScale are the number of rows of the legend and the size of its text relative to other
	// text.
	legendRowCount  int
	legendTextScale float64
	height          vg.Length
	stacks          []stackRange
	columnCount     int
	// plots, frames and painters have one element for each panel. A plot holds the ranges and ticks of the axes.
	plots    []*plot.Plot
	frames   []frame
	painters []*panelPainter
}

// stackRange holds the indexes of the panels of one cell of the grid.
type stackRange struct{ first, last int }

// frame is the data area of a panel with the texts around it. A text field is empty if a neighbouring panel already
// shows that text.
type frame struct {
	dataArea              vg.Rectangle
	title, xLabel, yLabel string
	// hasXTickLabels and hasYTickLabels are set if the ticks are labelled.
	hasXTickLabels, hasYTickLabels bool
}

// stacks returns the figure's stacks. A stack is a sequence of consecutive panels with the same title, and fills one
// cell of the grid.
func (f *Figure) stacks() []stackRange {
	var out []stackRange
	for i := range f.Panels {
		if i == 0 || f.Panels[i].Title != f.Panels[i-1].Title {
			out = append(out, stackRange{first: i})
		}
		out[len(out)-1].last = i
	}
	return out
}

func (p *Panel) relativeHeight() vg.Length {
	if p.Weight > 0 {
		return vg.Length(p.Weight)
	}
	return 1
}

// stackWeight is the sum of the weights of the panels of a stack.
func (l *layout) stackWeight(s stackRange) (sum vg.Length) {
	for i := s.first; i <= s.last; i++ {
		sum += l.f.Panels[i].relativeHeight()
	}
	return sum
}

func newLayout(f *Figure, style Style, looks seriesStyles) *layout {
	l := &layout{f: f, style: style, seriesStyles: looks, stacks: f.stacks()}
	l.arrangeHeading()
	l.arrangeLegend()
	if l.chooseColumns(); l.columnCount > 1 && l.cellWidth() < 20*style.Font {
		l.style.Marker, l.style.Line = style.Marker*0.85, style.Line*0.9 // points are closer together in small panels
	}
	if l.height = f.Height; l.height == 0 {
		l.height = l.headerHeight() + l.gridHeight()
	}
	for _, s := range l.stacks {
		for i := s.first; i <= s.last; i++ {
			l.plots = append(l.plots, l.axes(s, i))
			l.painters = append(l.painters, &panelPainter{panel: &f.Panels[i], style: l.style, seriesStyles: looks, isTopPanel: i == s.first})
		}
	}
	for at, s := range l.stacks {
		for i := s.first; i <= s.last; i++ {
			l.frames = append(l.frames, l.newFrame(at, i))
		}
	}
	l.placeStacks()
	if f.Height == 0 && len(l.stacks) > 1 && len(f.Panels[0].Categories) > 0 {
		// Add height so that slanted category names do not squeeze the bars.
		l.height += max(0, 9*style.Font-l.frames[0].dataArea.Size().Y) * vg.Length(l.numRows())
		l.placeStacks()
	}
	return l
}

// minCellWidth is the minimum width of a grid cell, in multiples of the font size.
const minCellWidth = 14

// chooseColumns sets the number of columns of the grid. It uses Figure.Columns if that many columns fit. Otherwise it
// minimises the number of rows or, for a figure of fixed height, makes the cells' aspect ratio closest to 4:3.
func (l *layout) chooseColumns() {
	n := max(len(l.stacks), 1)
	maxColumns := min(max(int(l.style.Width/(minCellWidth*l.style.Font)), 1), n)
	if l.f.Columns > 0 && l.f.Columns <= maxColumns {
		l.columnCount = l.f.Columns
		return
	}
	best := math.Inf(1)
	for rows := (n + maxColumns - 1) / maxColumns; rows <= n; rows++ {
		columns := (n + rows - 1) / rows
		if (n+columns-1)/columns < rows {
			continue
		}
		if l.f.Height == 0 || n == 1 {
			l.columnCount = columns
			return
		}
		high := max(l.f.Height-l.headerHeight(), 1) / vg.Length(rows) / l.stackWeight(l.stacks[0])
		if off := math.Abs(math.Log(float64(l.style.Width / vg.Length(columns) / high * 3 / 4))); off < best {
			best, l.columnCount = off, columns
		}
	}
}

func (l *layout) numRows() int {
	return max(len(l.stacks)+l.columnCount-1, l.columnCount) / l.columnCount
}

func (l *layout) cellWidth() vg.Length { return l.style.Width / vg.Length(l.columnCount) }

// gridHeight returns the default height of the grid. It grows with the legend, so that the legend takes at most a
// quarter of the figure.
func (l *layout) gridHeight() vg.Length {
	cell := l.cellWidth() * 0.62
	switch {
	case l.columnCount > 1 && l.numRows() == 1:
		cell = l.cellWidth()*0.42 + 11*l.style.Font
	case l.columnCount > 1:
		cell = l.cellWidth()*0.42 + 8*l.style.Font
	case l.style.Width > 5*vg.Inch:
		cell = l.style.Width * 0.42
	}
	if len(l.stacks) > 0 {
		cell *= l.stackWeight(l.stacks[0])
	}
	return max(cell*vg.Length(l.numRows()), 3*l.legendHeight())
}

// newFrame chooses the title and axis labels of panel i. The first parameter is the index of the panel's stack.
func (l *layout) newFrame(at, i int) frame {
	s, p := l.stacks[at], &l.f.Panels[i]
	fr := frame{hasXTickLabels: i == s.last, hasYTickLabels: true, yLabel: l.axisLabel(&p.Y)}
	if i == s.first {
		fr.title = display.Title(p.Title)
	}
	if l.f.Kind == gridKind { // each subfigure of a grid has its own axis labels
		if i == s.last {
			fr.xLabel = l.axisLabel(&p.X)
		}
		return fr
	}
	if below := at + l.columnCount; i == s.last && (below >= len(l.stacks) || l.f.Panels[l.stacks[below].last].X.Label != p.X.Label) {
		fr.xLabel = l.axisLabel(&p.X)
	}
	if at%l.columnCount == 0 {
		return fr
	}
	// Columns after the first omit the vertical label and tick labels if these are the same in all stacks.
	sameLabel, sameRange := true, len(p.Rows) == 0
	for _, o := range l.stacks {
		j := o.first + i - s.first
		if j > o.last {
			return fr
		}
		sameLabel = sameLabel && l.f.Panels[j].Y.Label == p.Y.Label
		sameRange = sameRange && l.plots[j].Y.Min == l.plots[i].Y.Min && l.plots[j].Y.Max == l.plots[i].Y.Max
	}
	if sameLabel {
		fr.yLabel, fr.hasYTickLabels = "", !sameRange
	}
	return fr
}

// Distances in multiples of the font size.
const (
	outerMargin = 0.4 // around the figure
	labelHeight = 1.4 // an axis label with its padding
	titleHeight = 1.8
	cellGap     = 1.1 // between the cells of the grid
	stackGap    = 0.9 // between the panels of a stack
)

// placeStacks positions the stacks so that their data areas have equal size and are aligned in rows and columns.
func (l *layout) placeStacks() {
	font := l.style.Font
	left := make([]vg.Length, l.columnCount)
	above, below := make([]vg.Length, l.numRows()), make([]vg.Length, l.numRows())
	right := 0.9 * font
	for at, s := range l.stacks {
		column, row := at%l.columnCount, at/l.columnCount
		for i := s.first; i <= s.last; i++ {
			west, east, south := l.margins(i)
			left[column], below[row] = max(left[column], west), max(below[row], south)
			if column == l.columnCount-1 {
				right = max(right, east+outerMargin*font/2)
			} else {
				left[column+1] = max(left[column+1], 2*east-cellGap*font/2)
			}
		}
		if above[row] = max(above[row], 0.5*font); l.frames[s.first].title != "" {
			above[row] = titleHeight * font
		}
	}
	width := l.style.Width - right
	for column := range left {
		if left[column] += outerMargin * font; column > 0 {
			left[column] += (cellGap - outerMargin) * font
		}
		width -= left[column]
	}
	height := l.height - l.headerHeight() - outerMargin*font
	for row := range above {
		below[row] += outerMargin * font
		height -= above[row] + below[row]
	}
	width, height = width/vg.Length(l.columnCount), height/vg.Length(l.numRows())
	x, y := vg.Length(0), l.height-l.headerHeight()-outerMargin*font
	for at, s := range l.stacks {
		column, row := at%l.columnCount, at/l.columnCount
		if column == 0 {
			if x, y = 0, y-above[row]; row > 0 {
				y -= height + below[row-1]
			}
		}
		x += left[column]
		top, unit := y, (height-vg.Length(s.last-s.first)*stackGap*font)/l.stackWeight(s)
		for i := s.first; i <= s.last; i++ {
			bottom := top - unit*l.f.Panels[i].relativeHeight()
			l.frames[i].dataArea = vg.Rectangle{Min: vg.Point{X: x, Y: bottom}, Max: vg.Point{X: x + width, Y: top}}
			top = bottom - stackGap*font
		}
		x += width
	}
}

// missingSpace returns the extra width and height that a figure of a fixed size needs to fit its texts, or zeros.
func (l *layout) missingSpace() (wide, high vg.Length) {
	if l.f.Width == 0 && l.f.Height == 0 || len(l.stacks) == 0 {
		return 0, 0
	}
	minSize, s := 5*l.style.Font, l.stacks[0]
	for i := s.first; i <= s.last; i++ {
		high += minSize - l.frames[i].dataArea.Size().Y
	}
	wide = (minSize - l.frames[0].dataArea.Size().X) * vg.Length(l.columnCount)
	// The legend must not take more room than the panels.
	high = max(high*vg.Length(l.numRows()), 2*l.legendHeight()-l.height)
	const slack = 0.01 // ignore rounding errors, which would trigger another layout pass
	if wide < slack {
		wide = 0
	}
	if high < slack {
		high = 0
	}
	return wide, high
}
