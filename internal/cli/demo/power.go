// SPDX-License-Identifier: Apache-2.0

package demo

import (
	"math"
	"time"
)

// These functions return the power of the demo's appliances, in W. The cycles are shortened, so that a chart shows
// their shapes within minutes. The values depend only on the time, so the grid meter can compute the appliances' total
// power itself.

// phase returns the elapsed fraction of the current cycle.
func phase(now time.Time, cycle time.Duration) float64 {
	return float64(now.UnixNano()%int64(cycle)) / float64(cycle)
}

func wave(now time.Time, cycle time.Duration) float64 {
	return math.Sin(2 * math.Pi * phase(now, cycle))
}

// kettleWatts models a kettle and a refrigerator on one plug.
func kettleWatts(now time.Time) float64 {
	watts := 70 + 15*wave(now, 170*time.Second)
	if phase(now, 5*time.Minute) < 0.25 {
		watts += 1950 + 15*wave(now, 7*time.Second)
	}
	return watts
}

// washerWatts models a washing machine that heats, washes, rinses and spins.
func washerWatts(now time.Time) float64 {
	steps := []float64{1850, 1850, 260, 240, 110, 220, 480, 720}
	return steps[int(phase(now, 9*time.Minute)*float64(len(steps)))] + 60*wave(now, 11*time.Second)
}

func heatPumpWatts(now time.Time) float64 {
	return 1300 + 450*wave(now, 7*time.Minute) + 20*wave(now, 13*time.Second)
}

// bicycleWatts models a battery charger whose current tapers.
func bicycleWatts(now time.Time) float64 {
	return 340 * math.Exp(-2*phase(now, 13*time.Minute))
}

// solarWatts is the output of an inverter under passing clouds.
func solarWatts(now time.Time) float64 {
	cloud := max(0, wave(now, 200*time.Second)*wave(now, 11*time.Minute))
	return (3400 + 900*wave(now, 47*time.Minute)) * (1 - 0.7*cloud)
}

// gridWatts is the street's net consumption. It is negative while the street exports power.
func gridWatts(now time.Time) float64 {
	return kettleWatts(now) + washerWatts(now) + heatPumpWatts(now) +
		bicycleWatts(now) - solarWatts(now)
}
