// SPDX-License-Identifier: Apache-2.0

package page

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

// maxChartedProviders is the maximum number of providers in a service's charts.
const maxChartedProviders = 12

// standingCharts is the input of standings.js. Times are Unix milliseconds.
type standingCharts struct {
	Providers []standingSeries `json:"providers,omitempty"`
	End       int64            `json:"end"`
	Rebuilt   bool             `json:"-"`
	Omitted   int              `json:"-"`
}

type standingSeries struct {
	Name   string          `json:"name"`
	Points []standingPoint `json:"points"`
}

type standingPoint struct {
	Time       int64    `json:"time"`
	Stake      uint64   `json:"stake"`
	Reputation *float64 `json:"reputation"`
	Active     bool     `json:"active,omitempty"`
}

// JSON encodes the charts for a data attribute.
func (c standingCharts) JSON() (string, error) {
	b, err := json.Marshal(c)
	return string(b), err
}

// standingCharts returns the chart data of a service. If the service has too many providers, only those that served
// most recently are charted.
func (s *server) standingCharts(v *ledger.View, service *serviceCard, providers []uint64) (c standingCharts) {
	served := map[uint64]uint64{service.Active: uint64(service.Epoch) + 1}
	for _, e := range service.History {
		served[e.Provider] = max(served[e.Provider], uint64(e.Number)+1)
	}
	charted := sortedByRank(slices.Sorted(maps.Keys(v.Standings(service.ID))), func(n uint64) uint64 { return served[n] })
	charted = charted[:min(len(charted), maxChartedProviders)]
	c.Omitted = len(providers) - len(charted)
	slices.Sort(charted) // so that a change of provider does not change the colours
	unix := func(ms uint64) int64 { return s.displayTime(ms).at.UnixMilli() }
	end := v.Now()
	if service.State == market.ServiceEnded {
		// End the chart after the last verdict, but before the stake unbonds.
		end = min(end, service.NextEdge+2*uint64(service.EpochMS))
	}
	c.End = unix(end)
	for _, n := range charted {
		series := standingSeries{Name: s.namedAccount(n).Name}
		history := v.Standings(service.ID)[n]
		current := history[len(history)-1]
		a, _ := v.Account(n)
		current.Time, current.Rep = v.Now(), a.Rep // Another service may have changed the reputation during this epoch.
		for _, x := range append(slices.Clip(history), current) {
			p := standingPoint{Time: unix(x.Time), Stake: x.Stake, Active: x.Active}
			if reputation := float64(x.Rep) / 100; !x.Rebuilt {
				p.Reputation = &reputation
			}
			c.Rebuilt = c.Rebuilt || x.Rebuilt
			series.Points = append(series.Points, p)
		}
		c.Providers = append(c.Providers, series)
	}
	return c
}
