// SPDX-License-Identifier: Apache-2.0

package tcp

import (
	"math"
	"sort"
)

const (
	// unit is one segment in the fixed-point arithmetic of windows.
	unit = 1 << 16
	// initialWindow is also the window after a long idle period.
	initialWindow = 10 * unit
	// cubicScale is the inverse of CUBIC's constant of 0.4 segments/s³, in ms³ per unit.
	cubicScale = 2_500_000_000 / unit
	// maxCubicTime, in ms, keeps the cube from overflowing. The curve is above every window by then.
	maxCubicTime = 1_000_000
)

// cubic is the state of CUBIC congestion control. Windows are fixed-point numbers of segments; see unit.
type cubic struct {
	window    int64
	threshold int64 // slow start ends here
	plateau   int64 // the window at which the curve is flat, from the last loss
	plateauAt int64 // the time at which the curve reaches the plateau
	reno      int64 // the window of additive increase, a lower bound for the curve
}

func newCubic() cubic { return cubic{window: initialWindow, threshold: math.MaxInt64} }

func (c *cubic) segments() int { return int(c.window / unit) }

// onAck grows the window for one acknowledged segment, unless the sender is application-limited. flight is the largest
// recent number of segments in flight.
func (c *cubic) onAck(now int64, flight int) {
	switch {
	case c.window < c.threshold:
		if c.segments() < 2*flight {
			c.window += unit
		}
	case flight >= c.segments():
		c.reno += 9 * unit * unit / (17 * c.window)
		t := min((now-c.plateauAt)/millisecond, maxCubicTime)
		target := max(c.reno, c.plateau+t*t*t/cubicScale)
		c.window += min(max(target-c.window, 0), unit/2)
	}
}

// onLoss reduces the window to 7/10.
func (c *cubic) onLoss(now int64) {
	if c.window < c.plateau { // fast convergence: yield to a competing flow
		c.plateau = c.window * 17 / 20
	} else {
		c.plateau = c.window
	}
	c.window = max(c.window*7/10, 2*unit)
	c.threshold, c.reno = c.window, c.window
	cube := (c.plateau - c.window) * cubicScale
	root := sort.Search(maxCubicTime, func(t int) bool { return int64(t)*int64(t)*int64(t) >= cube })
	c.plateauAt = now + int64(root)*millisecond
}

// onIdle halves the window for each retransmission timeout without traffic. The curve does not advance meanwhile.
func (c *cubic) onIdle(idle, rto int64) {
	c.window = max(c.window>>(idle/rto), min(c.window, initialWindow))
	c.plateauAt += idle
}
