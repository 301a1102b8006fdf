// SPDX-License-Identifier: Apache-2.0

package result

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/scenario"
)

func TestShortWindow(t *testing.T) {
	for name, c := range map[string]struct {
		answers            int64
		latency            Millis
		even, fault, short bool
	}{
		"all answers came later":          {short: true},
		"between two rounds":              {answers: 20, latency: 35e9, short: true},
		"two rounds in 1.25 latencies":    {answers: 2000, latency: 16e9, short: true},
		"one round in 1.8 latencies":      {answers: 1000, latency: 11e9, short: true},
		"few rounds that obey the law":    {answers: 3000, latency: 7e9},
		"an even flow from a long queue":  {answers: 600, latency: 33e9, even: true},
		"an outage at the window's start": {answers: 2000, latency: 1e9, fault: true},
	} {
		s, l := &scenario.Scenario{Clients: 1000}, new(Load)
		s.Workload.Kind, s.Window.Measure = "closed", 20e9
		if c.fault {
			s.Faults = make([]scenario.Fault, 1)
		}
		for i := 0; c.even && i < len(l.Slices); i++ {
			l.Slices[i].Accepted = FixedRatio(c.answers, int64(len(l.Slices)))
		}
		r := &Result{Load: "closed", Committed: c.answers, LatencyMS: Latency{Mean: c.latency, Count: c.answers}}
		r.Safety.Liveness = Pass
		r.warnOfShortWindow(s, l)
		require.Equal(t, c.short, r.ShortWindow(), name)
	}
}
