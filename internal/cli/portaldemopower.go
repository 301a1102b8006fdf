// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"math"
	"time"
)

// These functions return the power of the demo's appliances, in W. The cycles are shortened, so that a chart shows
// their shapes within minutes. The values depend only on the time, so the grid meter can compute the appliances' total
// power itself.

// demoPhase returns the elapsed fraction of the current cycle.
func demoPhase(now time.Time, cycle time.Duration) float64 {
	return float64(now.UnixNano()%int64(cycle)) / float64(cycle)
}

func demoWave(now time.Time, cycle time.Duration) float64 {
	return math.Sin(2 * math.Pi * demoPhase(now, cycle))
}

// demoKettleWatts models a kettle and a refrigerator on one plug.
func demoKettleWatts(now time.Time) float64 {
	watts := 70 + 15*demoWave(now, 170*time.Second)
	if demoPhase(now, 5*time.Minute) < 0.25 {
		watts += 1950 + 15*demoWave(now, 7*time.Second)
	}
	return watts
}

// demoWasherWatts models a washing machine that heats, washes, rinses and spins.
func demoWasherWatts(now time.Time) float64 {
	steps := []float64{1850, 1850, 260, 240, 110, 220, 480, 720}
	return steps[int(demoPhase(now, 9*time.Minute)*float64(len(steps)))] + 60*demoWave(now, 11*time.Second)
}

func demoHeatPumpWatts(now time.Time) float64 {
	return 1300 + 450*demoWave(now, 7*time.Minute) + 20*demoWave(now, 13*time.Second)
}

// demoBicycleWatts models a battery charger whose current tapers.
func demoBicycleWatts(now time.Time) float64 {
	return 340 * math.Exp(-2*demoPhase(now, 13*time.Minute))
}

// demoSolarWatts is the output of an inverter under passing clouds.
func demoSolarWatts(now time.Time) float64 {
	cloud := max(0, demoWave(now, 200*time.Second)*demoWave(now, 11*time.Minute))
	return (3400 + 900*demoWave(now, 47*time.Minute)) * (1 - 0.7*cloud)
}

// demoGridWatts is the street's net consumption. It is negative while the street exports power.
func demoGridWatts(now time.Time) float64 {
	return demoKettleWatts(now) + demoWasherWatts(now) + demoHeatPumpWatts(now) +
		demoBicycleWatts(now) - demoSolarWatts(now)
}
