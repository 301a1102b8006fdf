// SPDX-License-Identifier: Apache-2.0

package capacity

import (
	"time"

	"github.com/edgebft/edgebft/experiments/internal/simwatch"
)

// CPUTime estimates the cost of simulating a site on a slow server core. It uses a formula instead of a short pilot run
// (package forecast), because the setup of each site alone can take seconds.
func CPUTime(replicas int, rate float64, length time.Duration) time.Duration {
	const perSecond, perTransaction = 0.035, 0.00035 // seconds, with four replicas
	return simwatch.Seconds(length.Seconds() * (perSecond + rate*perTransaction) * float64(replicas) / 4)
}

// TypicalSearch returns a typical capacity in devices, and the estimated CPU time of a search that finds it.
func (x *Site) TypicalSearch(replicas int) (devices int, cpu time.Duration) {
	const typicalRate, trials = 800, 7
	devices = max(x.devicesFor(typicalRate), x.Start(), x.Asked)
	return devices, CPUTime(replicas, x.Rate(devices), trials*(siteWarmup+3*x.Period(devices)+x.Recovery))
}
