// SPDX-License-Identifier: Apache-2.0

package figure

import (
	"strings"

	"github.com/edgebft/edgebft/experiments/scenario"
)

// siteNote returns the words after a topology's name in a caption, if the scenario changes its sites.
func siteNote(s *scenario.Scenario) string {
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
		note += "; a shared uplink per site, " + strings.TrimPrefix(u.Up, "./") + " up and " +
			strings.TrimPrefix(u.Down, "./") + " down"
	}
	return " (" + note + ")"
}
