// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"
	"strings"

	"github.com/edgebft/edgebft/experiments/result"
)

// gossipRows returns the rows of a result's table that describe dissemination.
func gossipRows(g *result.Gossip) [][]string {
	if g == nil {
		return nil
	}
	content := "update"
	if g.Blocks != nil {
		content = "block"
	}
	var percentiles, delays []string
	for _, c := range g.Coverage {
		delay := "not reached"
		if c.MS != nil {
			delay = formatShort(c.MS) + " ms"
		}
		percentiles, delays = append(percentiles, fmt.Sprintf("p%d", c.Percent)), append(delays, delay)
	}
	members := fmt.Sprintf("%s, %d members", g.Way, g.Members)
	upload := []string{"upload of the sources, of a member", formatShort(g.SourceKbps) + ", " + formatShort(g.Upload.Mean) + " kbit/s"}
	if f := g.Followers; f != nil {
		members = fmt.Sprintf("%s, %d relays (%d gossiping), %d leaves", g.Way, f.Relays, f.Standings["member"], f.Leaves)
		upload = []string{
			"upload of a validator, relay, leaf",
			fmt.Sprintf("%s, %s, %s kbit/s", formatShort(f.ValidatorKbps), formatShort(f.RelayKbps), formatShort(f.LeafKbps)),
		}
	}
	v := &g.Verdicts
	return [][]string{
		{"dissemination", members},
		{content + "s, share delivered in time", fmt.Sprintf("%d, %s", g.Updates, formatShort(g.Delivery.Mean))},
		{content + " delay " + strings.Join(percentiles, ", "), strings.Join(delays, ", ")},
		upload,
		{"convicted rightly, wrongly; excluded", fmt.Sprintf("%d, %d; %d", v.Right, v.Wrong, v.Evicted)},
	}
}
