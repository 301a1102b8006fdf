// SPDX-License-Identifier: Apache-2.0

package sweep

import (
	"maps"
	"slices"

	"github.com/edgebft/edgebft/experiments/result"
)

const (
	// A closed-loop search starts with firstClients clients and never exceeds maxClients.
	firstClients, maxClients = 8, 1 << 16
	// minCurvePoints is the minimum number of usable loads on a curve.
	minCurvePoints = 6
	// maxUnusable is the number of consecutive unusable loads at which a search gives up.
	maxUnusable = 3
	// plateauPercent is the gain in goodput below which more clients only lengthen the queues. Near the plateau each
	// doubling gains about half as much as the last, so this also bounds the gain that the search leaves unmeasured.
	plateauPercent = 5
	// peakWindows is the window length that confirms a peak, as a multiple of the scenario's minimum window.
	peakWindows = 3
)

// kneeSearch searches for the knee of a closed loop. Its loads are powers of two, so that all protocols and seeds use
// the same loads. They depend only on the measurements, so the search can be replayed from recorded probes.
type kneeSearch struct {
	measure  measureClients
	goodput  map[int]result.Fixed
	peak     int // clients with the highest goodput; 0 if no load was usable
	unusable int
	// flat is set if the last increase of the load gained less than plateauPercent.
	flat bool
}

// measureClients returns the goodput of a number of clients, or 0 if the run is unusable. expected is the goodput of the
// next lighter load, or 0.
type measureClients func(clients int, expected result.Fixed) (result.Fixed, error)

// searchConfirmed is like searchClients, but remeasures a peak from a short window with confirm set. A short window
// between two checkpoints looks steady but overstates the goodput, so the highest point is likely to be such a window.
func searchConfirmed(measure func(clients int, expected result.Fixed, confirm bool) (goodput result.Fixed, short bool, err error)) (*kneeSearch, error) {
	goodput, short := map[int]result.Fixed{}, map[int]bool{}
	for {
		c, err := searchClients(func(clients int, expected result.Fixed) (_ result.Fixed, err error) {
			if _, known := goodput[clients]; !known {
				goodput[clients], short[clients], err = measure(clients, expected, false)
			}
			return goodput[clients], err
		})
		if err != nil || !short[c.peak] {
			return c, err
		}
		short[c.peak] = false
		if goodput[c.peak], _, err = measure(c.peak, goodput[c.peak], true); err != nil {
			return nil, err
		}
	}
}

func searchClients(measure measureClients) (*kneeSearch, error) {
	c := &kneeSearch{measure: measure, goodput: map[int]result.Fixed{}}
	if err := c.climb(); err != nil {
		return nil, err
	}
	return c, c.fill()
}

func (c *kneeSearch) probe(clients int) error {
	lighter := clients / 2
	for lighter > 0 && c.goodput[lighter] == 0 {
		lighter /= 2
	}
	g, err := c.measure(clients, c.goodput[lighter])
	if c.goodput[clients] = g; g == 0 {
		c.unusable++
	} else if g > c.goodput[c.peak] {
		c.peak = clients
	}
	return err
}

// climb quadruples the load while that more than doubles the goodput, and then doubles it until the curve is flat.
func (c *kneeSearch) climb() error {
	for clients, failures := firstClients, 0; clients <= maxClients && !c.flat && failures < maxUnusable; clients *= 2 {
		before := c.goodput[c.peak]
		if err := c.probe(clients); err != nil {
			return err
		}
		g := c.goodput[clients]
		if failures++; g > 0 {
			failures = 0
		}
		if _, known := c.goodput[clients/2]; !known && 2*g < 3*before { // the step skipped the knee
			if err := c.probe(clients / 2); err != nil {
				return err
			}
			before = max(before, c.goodput[clients/2])
		}
		c.flat = g > 0 && g*100 < before*(100+plateauPercent)
		if g > 2*before {
			clients *= 2
		}
	}
	return nil
}

// fill measures the loads that climb skipped, from the knee downwards, until both neighbours of the peak are measured
// and the curve has minCurvePoints points.
func (c *kneeSearch) fill() error {
	for clients := slices.Max(slices.Collect(maps.Keys(c.goodput))); clients >= 1 && c.peak > 0; clients /= 2 {
		_, known := c.goodput[clients]
		if !known && (2*clients >= c.peak || len(c.goodput)-c.unusable < minCurvePoints) {
			if err := c.probe(clients); err != nil {
				return err
			}
		}
	}
	return nil
}
