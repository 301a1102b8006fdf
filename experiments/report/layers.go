// SPDX-License-Identifier: Apache-2.0

package report

import (
	"slices"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/internal/measure/layers"
)

const layersNote = "Percent of the total. Protocol is the protocol's own messages. Certificates certify blocks and deliver " +
	"them. Devices is the traffic between devices and their portal or gateway. Other is probes, the ledger's clock, " +
	"reconfigurations and followers. Transport is the traffic that belongs to no message."

// layerTables returns the tables of each layer's share of the airtime and of the bytes. It omits a table without rows.
func layerTables(groups []*stats.Group) []table {
	return slices.DeleteFunc([]table{
		layerTable("Airtime by layer", groups, func(l *result.Layer) *result.Fixed { return l.AirtimeShare }),
		layerTable("Bytes by layer", groups, func(l *result.Layer) *result.Fixed { return &l.BytesShare }),
	}, func(t table) bool { return len(t.Rows) == 0 })
}

func layerTable(title string, groups []*stats.Group, shareOf func(*result.Layer) *result.Fixed) table {
	t := table{Title: title, Note: layersNote, Closed: true, Header: append([]string{"configuration"}, layers.All()...)}
	percentOf := func(name string) stats.Metric {
		return stats.Metric{Of: func(r *result.Result) (float64, bool) {
			i := slices.IndexFunc(r.Layers, func(l result.Layer) bool { return l.Name == name })
			if i < 0 || shareOf(&r.Layers[i]) == nil {
				return 0, false
			}
			return 100 * shareOf(&r.Layers[i]).Float(), true
		}}
	}
	for _, g := range groups {
		if len(g.Values(percentOf(layers.Protocol))) == 0 {
			continue
		}
		row := []string{g.Label()}
		for _, name := range layers.All() {
			row = append(row, g.Cell(percentOf(name)))
		}
		t.Rows = append(t.Rows, row)
	}
	return t
}
