// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"slices"

	"github.com/edgebft/edgebft/experiments/catalog"
)

// briefListNames maps a category to the entries that a brief list shows, in display order. Categories that are not in
// the map are always listed completely.
var briefListNames = map[string][]string{
	"protocols":  {"quorum", "chain", "rbft", "xpaxos", "pbft"},
	"workloads":  {"market", "registrations", "auctions", "savs", "channels", "kv", "micro"},
	"topologies": {"site-2.4ghz", "site-5ghz", "site-wired", "lan", "4g", "wan"},
	"suites":     {"quickstart", "marketplace", "protocol-claims", "scalability", "stress"},
}

// mainEntries returns the entries that the program adds to a category, followed by the main built-in entries.
func mainEntries(category string, all []listEntry, own *catalog.Own) []listEntry {
	if briefListNames[category] == nil {
		return all
	}
	names := slices.Concat(customNamesByCategory(own)[category], briefListNames[category])
	rank := func(l listEntry) int { return slices.Index(names, l.Name) }
	main := slices.DeleteFunc(slices.Clone(all), func(l listEntry) bool { return rank(l) < 0 })
	slices.SortFunc(main, func(a, b listEntry) int { return rank(a) - rank(b) })
	return main
}

// customNamesByCategory returns the names that the program adds, by category.
func customNamesByCategory(own *catalog.Own) map[string][]string {
	if own == nil {
		return nil
	}
	names := map[string][]string{}
	for _, p := range own.Protocols {
		names["protocols"] = append(names["protocols"], p.Name)
	}
	for _, a := range own.Applications {
		names["workloads"] = append(names["workloads"], a.Name)
	}
	for _, t := range own.Named() {
		names["topologies"] = append(names["topologies"], t.Name)
	}
	return names
}
