// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"fmt"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/internal/display"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/stats"
)

// siteNote describes the scenario's sites, replica placement and uplinks, in parentheses that follow the topology's
// name in a caption. It returns "" if the scenario sets none of these.
func (b *builder) siteNote(s *scenario.Scenario) string {
	if s.SiteKey() == "" && s.Uplink == nil {
		return ""
	}
	note := "replicas round-robin"
	if s.Placement == scenario.Grouped {
		note = "replicas grouped by site"
	}
	if len(s.ReplicaSites) > 0 {
		note += " at " + strings.Join(s.ReplicaSites, ", ")
	}
	if len(s.Sites) > 0 {
		note = strings.Join(s.Sites, ", ") + "; " + note
	}
	if u := s.Uplink; u != nil {
		note += "; a shared uplink per site: " + b.uplinkNote(u)
	}
	return " (" + note + ")"
}

// isPartialWiFiLabel reports whether a label on the Wi-Fi channel would mislead, because it holds only for some points
// of a series. A departure from the ideal is omitted only if the x axis shows it.
func (b *builder) isPartialWiFiLabel(label string) bool {
	isSwept := strings.HasPrefix(b.spec.X, "wifi.") && strings.Contains(label, "Wi-Fi")
	if label != display.IdealChannel && !isSwept {
		return false
	}
	withoutNumbers := func(text string) string { return numberPattern.ReplaceAllString(text, "") }
	isSimilar := func(other string) bool { return withoutNumbers(other) == withoutNumbers(label) }
	return slices.ContainsFunc(b.groups, func(g *stats.Group) bool {
		r := g.Records[0].Result
		return len(r.Radios) > 0 && !slices.ContainsFunc(r.Labels, isSimilar)
	})
}

// uplinkNote describes the rates and the round-trip time of an uplink.
func (b *builder) uplinkNote(u *scenario.Uplink) string {
	var up, down []float64
	for _, g := range b.groups {
		if own := g.Scenario.Uplink; own != nil && *own == *u {
			for _, site := range g.Records[0].Result.Uplinks {
				up, down = append(up, site.Up.CapacityMbit.Float()), append(down, site.Down.CapacityMbit.Float())
			}
		}
	}
	note := "up " + rateNote(u.Up, up) + ", down " + rateNote(u.Down, down)
	if u.RTT.Median > 0 {
		note += fmt.Sprintf(", RTT %s ms", formatFloat(float64(u.RTT.Median)/1e6))
	}
	if u.RTT.P99 > 0 {
		note += fmt.Sprintf(" at the median and %s ms at p99", formatFloat(float64(u.RTT.P99)/1e6))
	}
	return note
}

// rateNote describes the rate of a link, which is either constant or follows a trace. For a trace, mbit holds the mean
// rates during the measured windows.
func rateNote(given string, mbit []float64) string {
	switch {
	case strings.HasSuffix(given, "/s"):
		return given
	case len(mbit) == 0:
		return "following the trace " + strings.TrimPrefix(given, "./")
	}
	return "following a trace with a mean of " + formatRange(slices.Min(mbit), slices.Max(mbit), display.Number) + " Mbit/s"
}
