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
	// maxUnusableLoads is the number of consecutive unusable loads at which a search gives up.
	maxUnusableLoads = 3
	// plateauPercent is the gain in goodput below which more clients only lengthen the queues. Near the plateau each
	// doubling gains about half as much as the last, so this also bounds the gain that the search leaves unmeasured.
	plateauPercent = 5
	// A peak is accepted only if it was measured over at least peakWindowFactor times the scenario's minimum window.
	peakWindowFactor = 3
)

// kneeSearch searches for the knee of a closed loop: the number of clients beyond which the goodput stops growing. The
// loads are powers of two, so that all protocols and seeds use the same loads. Each load depends only on earlier
// measurements, so the search can be replayed from recorded probes.
type kneeSearch struct {
	measure       measureClients
	goodput       map[int]result.Fixed
	peakClients   int // clients with the highest goodput; 0 if no load was usable
	unusableLoads int
	// reachedPlateau is set if the last increase of the load gained less than plateauPercent.
	reachedPlateau bool
}

// measureClients returns the goodput of a number of clients, or 0 if the run is unusable. expected is the goodput of the
// next lighter load, or 0.
type measureClients func(clients int, expected result.Fixed) (result.Fixed, error)

// searchAndConfirmPeak is like searchClients, but if the peak came from a short window, it measures that load again
// with confirm=true and repeats the search. A short window between two checkpoints looks steady but overstates the
// goodput, so the highest point is likely to come from such a window.
func searchAndConfirmPeak(measure func(clients int, expected result.Fixed, confirm bool) (goodput result.Fixed, short bool, err error)) (*kneeSearch, error) {
	goodput, short := map[int]result.Fixed{}, map[int]bool{}
	for {
		c, err := searchClients(func(clients int, expected result.Fixed) (_ result.Fixed, err error) {
			if _, known := goodput[clients]; !known {
				goodput[clients], short[clients], err = measure(clients, expected, false)
			}
			return goodput[clients], err
		})
		if err != nil || !short[c.peakClients] {
			return c, err
		}
		short[c.peakClients] = false
		if goodput[c.peakClients], _, err = measure(c.peakClients, goodput[c.peakClients], true); err != nil {
			return nil, err
		}
	}
}

func searchClients(measure measureClients) (*kneeSearch, error) {
	c := &kneeSearch{measure: measure, goodput: map[int]result.Fixed{}}
	if err := c.raiseLoadToPlateau(); err != nil {
		return nil, err
	}
	return c, c.probeSkippedLoads()
}

func (c *kneeSearch) probe(clients int) error {
	lighter := clients / 2
	for lighter > 0 && c.goodput[lighter] == 0 {
		lighter /= 2
	}
	g, err := c.measure(clients, c.goodput[lighter])
	if c.goodput[clients] = g; g == 0 {
		c.unusableLoads++
	} else if g > c.goodput[c.peakClients] {
		c.peakClients = clients
	}
	return err
}

// raiseLoadToPlateau raises the number of clients until the goodput stops growing. It quadruples the number if the
// previous step more than doubled the goodput, and doubles the number otherwise.
func (c *kneeSearch) raiseLoadToPlateau() error {
	for clients, failures := firstClients, 0; clients <= maxClients && !c.reachedPlateau && failures < maxUnusableLoads; clients *= 2 {
		before := c.goodput[c.peakClients]
		if err := c.probe(clients); err != nil {
			return err
		}
		g := c.goodput[clients]
		if failures++; g > 0 {
			failures = 0
		}
		// The goodput grew by less than half, so the knee may be at the skipped load. Measure that load too.
		if _, known := c.goodput[clients/2]; !known && 2*g < 3*before {
			if err := c.probe(clients / 2); err != nil {
				return err
			}
			before = max(before, c.goodput[clients/2])
		}
		c.reachedPlateau = g > 0 && g*100 < before*(100+plateauPercent)
		if g > 2*before {
			clients *= 2
		}
	}
	return nil
}

// probeSkippedLoads measures the loads that raiseLoadToPlateau skipped, from the heaviest downwards. It continues until
// both neighbours of the peak are measured and the curve has minCurvePoints points.
func (c *kneeSearch) probeSkippedLoads() error {
	for clients := slices.Max(slices.Collect(maps.Keys(c.goodput))); clients >= 1 && c.peakClients > 0; clients /= 2 {
		_, known := c.goodput[clients]
		if !known && (2*clients >= c.peakClients || len(c.goodput)-c.unusableLoads < minCurvePoints) {
			if err := c.probe(clients); err != nil {
				return err
			}
		}
	}
	return nil
}
