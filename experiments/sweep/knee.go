// SPDX-License-Identifier: Apache-2.0

package sweep

import (
	"maps"
	"slices"

	"github.com/edgebft/edgebft/experiments/result"
)

const (
	// A closed-loop search starts with initialClientCount clients and never exceeds maxClientCount.
	initialClientCount, maxClientCount = 8, 1 << 16
	// minCurvePoints is the minimum number of usable loads on a curve.
	minCurvePoints = 6
	// maxUnusableLoads is the number of consecutive unusable loads at which a search gives up.
	maxUnusableLoads = 3
	// plateauGainPercent is the gain in goodput below which more clients only lengthen the queues. Near the plateau each
	// doubling gains about half as much as the last, so plateauGainPercent also bounds the total gain at the heavier
	// loads that the search does not measure.
	plateauGainPercent = 5
	// A peak is accepted only if it was measured over at least peakWindowFactor times the scenario's minimum window.
	peakWindowFactor = 3
)

// kneeSearch searches for the knee of a closed loop: the number of clients beyond which the goodput stops growing. The
// loads are powers of two, so that all protocols and seeds use the same loads. Each load depends only on earlier
// measurements, so the search can be replayed from recorded probes.
type kneeSearch struct {
	measure              goodputMeasurer
	goodputByClientCount map[int]result.Fixed
	peakClientCount      int // clients with the highest goodput; 0 if no load was usable
	unusableLoadCount    int
	// reachedPlateau is set if the last increase of the load gained less than plateauGainPercent.
	reachedPlateau bool
}

// goodputMeasurer returns the goodput of a number of clients, or 0 if the run is unusable. The parameter "expected" is
// the goodput of the next lighter load, or 0.
type goodputMeasurer func(clients int, expected result.Fixed) (result.Fixed, error)

// searchAndConfirmPeak is like searchClientCount, but if the peak came from a short window, it measures that load again
// with confirm=true and repeats the search. A short window between two checkpoints looks steady but overstates the
// goodput, so the highest point is likely to come from such a window.
func searchAndConfirmPeak(measure func(clients int, expected result.Fixed, confirm bool) (goodput result.Fixed, short bool, err error)) (*kneeSearch, error) {
	goodput, short := map[int]result.Fixed{}, map[int]bool{}
	for {
		c, err := searchClientCount(func(clients int, expected result.Fixed) (_ result.Fixed, err error) {
			if _, known := goodput[clients]; !known {
				goodput[clients], short[clients], err = measure(clients, expected, false)
			}
			return goodput[clients], err
		})
		if err != nil || !short[c.peakClientCount] {
			return c, err
		}
		short[c.peakClientCount] = false
		if goodput[c.peakClientCount], _, err = measure(c.peakClientCount, goodput[c.peakClientCount], true); err != nil {
			return nil, err
		}
	}
}

func searchClientCount(measure goodputMeasurer) (*kneeSearch, error) {
	c := &kneeSearch{measure: measure, goodputByClientCount: map[int]result.Fixed{}}
	if err := c.raiseLoadToPlateau(); err != nil {
		return nil, err
	}
	return c, c.probeSkippedLoads()
}

func (c *kneeSearch) probe(clients int) error {
	lighter := clients / 2
	for lighter > 0 && c.goodputByClientCount[lighter] == 0 {
		lighter /= 2
	}
	g, err := c.measure(clients, c.goodputByClientCount[lighter])
	if c.goodputByClientCount[clients] = g; g == 0 {
		c.unusableLoadCount++
	} else if g > c.goodputByClientCount[c.peakClientCount] {
		c.peakClientCount = clients
	}
	return err
}

// raiseLoadToPlateau raises the number of clients until the goodput stops growing. It quadruples the number if the
// previous step more than doubled the goodput, and doubles the number otherwise.
func (c *kneeSearch) raiseLoadToPlateau() error {
	for clients, failures := initialClientCount, 0; clients <= maxClientCount && !c.reachedPlateau && failures < maxUnusableLoads; clients *= 2 {
		before := c.goodputByClientCount[c.peakClientCount]
		if err := c.probe(clients); err != nil {
			return err
		}
		g := c.goodputByClientCount[clients]
		if failures++; g > 0 {
			failures = 0
		}
		// The goodput grew by less than half, so the knee may be at the skipped load. Measure that load too.
		if _, known := c.goodputByClientCount[clients/2]; !known && 2*g < 3*before {
			if err := c.probe(clients / 2); err != nil {
				return err
			}
			before = max(before, c.goodputByClientCount[clients/2])
		}
		c.reachedPlateau = g > 0 && g*100 < before*(100+plateauGainPercent)
		if g > 2*before {
			clients *= 2
		}
	}
	return nil
}

// probeSkippedLoads measures the loads that raiseLoadToPlateau skipped, from the heaviest downwards. It continues until
// both neighbours of the peak are measured and the curve has minCurvePoints points.
func (c *kneeSearch) probeSkippedLoads() error {
	for clients := slices.Max(slices.Collect(maps.Keys(c.goodputByClientCount))); clients >= 1 && c.peakClientCount > 0; clients /= 2 {
		_, known := c.goodputByClientCount[clients]
		if !known && (2*clients >= c.peakClientCount || len(c.goodputByClientCount)-c.unusableLoadCount < minCurvePoints) {
			if err := c.probe(clients); err != nil {
				return err
			}
		}
	}
	return nil
}
