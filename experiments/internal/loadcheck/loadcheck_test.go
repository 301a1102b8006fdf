// SPDX-License-Identifier: Apache-2.0

package loadcheck

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/workloads"
	"github.com/edgebft/edgebft/workloads/load"
)

func TestApply(t *testing.T) {
	for name, c := range map[string]struct {
		offered, rejected int64
		contended         bool
		stats             load.Stats
		reason            string
		limited           bool
	}{
		"half rejected":           {offered: 100, rejected: 50},
		"more than half rejected": {offered: 100, rejected: 51, reason: "51 of 100 requests were refused by rule"},
		"contended workload":      {offered: 100, rejected: 99, contended: true},
		"one arrival held":        {offered: 100, stats: load.Stats{Held: 1}},
		"two arrivals held":       {offered: 100, stats: load.Stats{Held: 2}, reason: "nothing to send for 2 of 100"},
		"clients 5 % idle":        {offered: 100, stats: load.Stats{Idle: time.Second}},
		"clients 10 % idle":       {offered: 100, stats: load.Stats{Idle: 2 * time.Second}, limited: true},
		"clients always idle":     {stats: load.Stats{Idle: 20 * time.Second}, limited: true, reason: "nothing to send in the"},
		"outage":                  {},
	} {
		t.Run(name, func(t *testing.T) {
			r := &result.Result{
				Clients: 10, DurationS: result.Seconds(2 * time.Second), Committed: c.offered, Rejected: c.rejected,
				Validity: result.Validity{Valid: true},
			}
			var from Counts
			from.Add(&load.Stats{Held: 7, Idle: time.Minute}) // the warm-up does not count
			to := from
			to.Add(&c.stats)
			w := &workloads.Workload{App: &workloads.App{Contended: c.contended}, Outstanding: 1}
			Apply(r, &result.Load{Offered: c.offered}, w, from, to)
			require.Equal(t, c.reason == "", r.Validity.Valid)
			require.Contains(t, strings.Join(r.Validity.Reasons, "; "), c.reason)
			require.Equal(t, c.limited, r.Validity.GeneratorLimited)
		})
	}
}
