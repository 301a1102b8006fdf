// SPDX-License-Identifier: Apache-2.0

package followerdir

import (
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// OptionalBlocks reports whether the cluster certifies blocks only for its relays. That is the case if the cluster was
// created without certified blocks, and has no portals that would depend on such blocks.
func OptionalBlocks(c *node.Cluster) bool {
	return c.Resolved().Certifies() && !c.CertifiesBlocks(c.Founding()) && c.Genesis() == nil
}

// DisableBlocks returns the settings that turn off block certification, which was turned on when the first relay was
// enrolled. It returns nil if certification is already off, or is needed even without relays.
func DisableBlocks(c *node.Cluster) (settings []epoch.Setting) {
	if !OptionalBlocks(c) || Option(c, scenario.BlockOption) == 0 {
		return nil
	}
	for _, name := range []string{scenario.BlockOption, "certificates"} {
		settings = append(settings, epoch.Setting{Name: name, Value: int64(c.Resolved().Options.Resolved.Int(name))})
	}
	return settings
}
