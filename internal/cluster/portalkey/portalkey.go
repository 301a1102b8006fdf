// SPDX-License-Identifier: Apache-2.0

// Package portalkey maps the keys of a scenario's section "portal" to the keys under which results record them.
package portalkey

// Section is the name of the section.
const Section = "portal"

// Alias is a key of the section, and the key that it stands for.
type Alias struct{ Key, Recorded string }

// Aliases lists all keys of the section.
var Aliases = []Alias{
	{"portal.place", "gateways.place"},
	{"portal.batch", "gateways.batch"},
	{"portal.delay", "gateways.delay"},
	{"portal.timeout", "gateways.patience"},
}

// Recorded returns the name under which results record a scenario key.
func Recorded(key string) string {
	for _, a := range Aliases {
		if a.Key == key {
			return a.Recorded
		}
	}
	return key
}

// Displaced returns the keys that must be removed when a key or a whole section is set, because they are other names
// for the same values.
func Displaced(key string) (keys []string) {
	if key == "gateways" {
		return []string{Section}
	}
	for _, a := range Aliases {
		switch key {
		case a.Key, Section:
			keys = append(keys, a.Recorded)
		case a.Recorded:
			keys = append(keys, a.Key)
		}
	}
	return keys
}
