// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/experiments/stats"
)

// plotAgainstClients draws a metric against the number of clients, with an optional second metric as a thin line.
func (b *builder) plotAgainstClients() ([]Panel, error) {
	m, err := b.metric(orElse(b.spec.Y, b.rateMetric()))
	if err != nil {
		return nil, err
	}
	p := Panel{X: Axis{Label: "Clients", Scale: Log2}, Y: Axis{Label: m.Axis(), FromZero: true}}
	if slices.ContainsFunc(b.groups, hasDevices) {
		p.X.Label = "Devices"
	}
	names, series := b.splitIntoSeries(func(g *stats.Group) string { return fmt.Sprint(g.Scenario.Clients) }, "clients", "client_hosts", "variant")
	for _, name := range names {
		slices.SortStableFunc(series[name], func(x, y *stats.Group) int { return cmp.Compare(x.Scenario.Clients, y.Scenario.Clients) })
	}
	p.Series, err = b.curves(names, series, m, b.spec.Band, func(g *stats.Group) (stats.Summary, string) {
		return exactValue(float64(g.Scenario.Clients)), ""
	})
	return []Panel{p}, err
}
