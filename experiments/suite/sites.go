// SPDX-License-Identifier: Apache-2.0

package suite

import (
	"strings"

	"go.yaml.in/yaml/v3"
)

// siteCoordinate returns the coordinate of a list of sites on an axis, such as Paris+Tokyo, or "" for any other value.
func siteCoordinate(key string, value *yaml.Node) string {
	if key != "sites" && key != "replica_sites" || value.Kind != yaml.SequenceNode {
		return ""
	}
	var names []string
	for _, site := range value.Content {
		names = append(names, site.Value)
	}
	return strings.Join(names, "+")
}
