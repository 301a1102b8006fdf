// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"slices"
	"strings"

	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/internal/consensus/edge"
	"github.com/edgebft/edgebft/protocols"
)

// EdgeKey is the key of the option with which a protocol departs from its published design in order to save radio
// airtime.
const EdgeKey = "options." + edge.Name

// Edge reports whether the scenario enables EdgeKey. The scenario need not be resolved.
func (s *Scenario) Edge() bool {
	on, err := strict.ParseBool(s.Options.Set[edge.Name])
	return err == nil && on
}

// HasEdge reports whether a protocol accepts EdgeKey.
func HasEdge(e *protocols.Entry) bool {
	return slices.ContainsFunc(e.Options, func(o protocols.Option) bool { return o.Name == edge.Name })
}

// checkEdgeOption rejects EdgeKey for a protocol without the option, and lists in the error the protocols that support
// the option.
func (s *Scenario) checkEdgeOption(c *Catalog, e *protocols.Entry) error {
	if _, set := s.Options.Set[edge.Name]; !set || HasEdge(e) {
		return nil
	}
	names := slices.DeleteFunc(slices.Clone(c.Registry.Names()), func(name string) bool {
		other, err := c.Registry.Lookup(name)
		return err != nil || !HasEdge(other) || other.Hosts == protocols.OnSimulator // omits variants with injected bugs
	})
	return s.doc.Errorf(EdgeKey, "%s has no option edge; remove it, or use one of: %s", e.Name, strings.Join(names, ", "))
}
