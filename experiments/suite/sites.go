// SPDX-License-Identifier: Apache-2.0

package suite

import (
	"strings"

	"go.yaml.in/yaml/v3"
)

// siteCoordinate returns the label of an axis value that is a list of sites or replicas, such as "Paris+Tokyo". It
// returns "" for any other value.
func siteCoordinate(key string, value *yaml.Node) string {
	if key != "sites" && key != "replica_sites" && key != "wifi.far.replicas" || value.Kind != yaml.SequenceNode {
		return ""
	}
	var names []string
	for _, site := range value.Content {
		names = append(names, site.Value)
	}
	return strings.Join(names, "+")
}
