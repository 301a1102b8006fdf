// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"fmt"
	"math"
	"math/rand/v2"
	"time"
)

// Profile says how much a household expects to feed in during a slot, and how much it then does, in Wh. What it draws is negative.
// The same slot has the same answer.
type Profile func(from time.Time, length time.Duration) (expected, flowed int32)

// Fixed is the profile that is the same in each slot.
func Fixed(expected, flowed int32) Profile {
	return func(time.Time, time.Duration) (int32, int32) { return expected, flowed }
}

// roofs are the peaks of the solar panels that simulated households have, in W.
var roofs = map[string]float64{"home": 0, "solar": 5000}

// Simulated returns the profile of a household by the time of day on this machine. A home draws 200 W, and more in the morning and in the evening; with
// solar, its roof makes power from 6 to 18 o'clock. What flows is up to 15 % off what was expected.
func Simulated(name string) (Profile, error) {
	roof, ok := roofs[name]
	if !ok {
		return nil, fmt.Errorf("the profile must be home or solar, not %q", name)
	}
	return func(from time.Time, length time.Duration) (int32, int32) {
		middle := from.Add(length / 2)
		hour := float64(middle.Hour()) + float64(middle.Minute())/60
		peak := func(at, watts float64) float64 { return watts * math.Exp(-(hour-at)*(hour-at)/3) }
		watts := roof*max(0, math.Sin((hour-6)*math.Pi/12)) - 200 - peak(7.5, 600) - peak(19, 1300)
		wh, luck := watts*length.Hours(), rand.New(rand.NewPCG(uint64(from.Unix()), uint64(roof))).Float64()
		return int32(math.Round(wh)), int32(math.Round(wh * (0.85 + 0.3*luck)))
	}, nil
}
