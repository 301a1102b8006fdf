// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"fmt"
	"math"
	"math/rand/v2"
	"time"
)

// Profile returns a household's forecast and actual energy export during a slot, in Wh. Consumption is negative. The
// result for a given slot is always the same.
type Profile func(from time.Time, length time.Duration) (expected, flowed int32)

// Fixed returns a profile with the same values in every slot.
func Fixed(expected, flowed int32) Profile {
	return func(time.Time, time.Duration) (int32, int32) { return expected, flowed }
}

// solarPeakWatts holds the peak solar power of each simulated profile.
var solarPeakWatts = map[string]float64{"home": 0, "solar": 5000}

// Simulated returns a household profile that depends on the local time of day. A "home" draws 200 W, with peaks in the
// morning and evening. A "solar" household also generates power from 06:00 to 18:00. The actual energy differs from the
// forecast by up to 15 %.
func Simulated(name string) (Profile, error) {
	roof, ok := solarPeakWatts[name]
	if !ok {
		return nil, fmt.Errorf("the profile must be home or solar, not %q", name)
	}
	return func(from time.Time, length time.Duration) (int32, int32) {
		middle := from.Add(length / 2)
		hour := float64(middle.Hour()) + float64(middle.Minute())/60
		peak := func(at, watts float64) float64 { return watts * math.Exp(-(hour-at)*(hour-at)/3) }
		watts := roof*max(0, math.Sin((hour-6)*math.Pi/12)) - 200 - peak(7.5, 600) - peak(19, 1300)
		wh, noise := watts*length.Hours(), rand.New(rand.NewPCG(uint64(from.Unix()), uint64(roof))).Float64()
		return int32(math.Round(wh)), int32(math.Round(wh * (0.85 + 0.3*noise)))
	}, nil
}
