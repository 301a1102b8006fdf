// SPDX-License-Identifier: Apache-2.0

package followerdir

import (
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// OptionalBlocks reports whether the cluster certifies blocks only for its relays: it began without blocks, and has no
// portals that would depend on them.
func OptionalBlocks(c *node.Cluster) bool {
	return c.Resolved().Certifies() && !c.CertifiesBlocks(c.Founding()) && c.Genesis() == nil
}

// DisableBlocks returns the settings that turn block certification off again, after enrolling the first relay has
// turned it on. It returns nil if certification is already off, or is needed even without relays.
func DisableBlocks(c *node.Cluster) (settings []epoch.Setting) {
	if !OptionalBlocks(c) || Option(c, scenario.BlockOption) == 0 {
		return nil
	}
	for _, name := range []string{scenario.BlockOption, "certificates"} {
		settings = append(settings, epoch.Setting{Name: name, Value: int64(c.Resolved().Options.Resolved.Int(name))})
	}
	return settings
}
