// SPDX-License-Identifier: Apache-2.0

package tcp

import (
	"math"
	"sort"
)

const (
	// fixedPointSegment is one segment in the fixed-point arithmetic of windows.
	fixedPointSegment = 1 << 16
	// initialWindow is the congestion window of a new connection, and of one that has been idle for long.
	initialWindow = 10 * fixedPointSegment
	// cubicScale is the inverse of CUBIC's constant of 0.4 segments/s³, in ms³ per fixed-point unit.
	cubicScale = 2_500_000_000 / fixedPointSegment
	// maxCubicTime caps the time, in ms, that CUBIC raises to the third power, to prevent overflow. The cap is
	// harmless: at that time the formula already exceeds any possible window.
	maxCubicTime = 1_000_000
)

// cubic is the state of CUBIC congestion control. Windows are fixed-point numbers of segments; see fixedPointSegment.
type cubic struct {
	window             int64
	slowStartThreshold int64 // the window at which slow start ends
	plateauWindow      int64 // the window at which the CUBIC curve is flat (W_max); set at each loss
	plateauAt          int64 // the time at which the curve reaches the plateau
	renoWindow         int64 // the window that TCP Reno would have, which is a lower bound for CUBIC's target
}

func newCubic() cubic { return cubic{window: initialWindow, slowStartThreshold: math.MaxInt64} }

func (c *cubic) windowSegments() int { return int(c.window / fixedPointSegment) }

// onAck grows the window for one acknowledged segment, unless the sender is application-limited. flight is the largest
// recent number of segments in flight.
func (c *cubic) onAck(now int64, flight int) {
	switch {
	case c.window < c.slowStartThreshold:
		if c.windowSegments() < 2*flight {
			c.window += fixedPointSegment
		}
	case flight >= c.windowSegments():
		c.renoWindow += 9 * fixedPointSegment * fixedPointSegment / (17 * c.window)
		t := min((now-c.plateauAt)/millisecond, maxCubicTime)
		target := max(c.renoWindow, c.plateauWindow+t*t*t/cubicScale)
		c.window += min(max(target-c.window, 0), fixedPointSegment/2)
	}
}

// onLoss reduces the window to 7/10.
func (c *cubic) onLoss(now int64) {
	if c.window < c.plateauWindow { // fast convergence: yield to a competing flow
		c.plateauWindow = c.window * 17 / 20
	} else {
		c.plateauWindow = c.window
	}
	c.window = max(c.window*7/10, 2*fixedPointSegment)
	c.slowStartThreshold, c.renoWindow = c.window, c.window
	cube := (c.plateauWindow - c.window) * cubicScale
	root := sort.Search(maxCubicTime, func(t int) bool { return int64(t)*int64(t)*int64(t) >= cube })
	c.plateauAt = now + int64(root)*millisecond
}

// onIdle halves the window for each retransmission timeout that passed without traffic. The idle time does not count
// towards CUBIC's window growth.
func (c *cubic) onIdle(idle, rto int64) {
	c.window = max(c.window>>(idle/rto), min(c.window, initialWindow))
	c.plateauAt += idle
}
