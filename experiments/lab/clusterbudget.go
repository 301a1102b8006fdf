// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/internal/contract/usageview"
)

// latestStateUsage returns the report of the replica that has executed the most, because a replica that is catching up
// reports an old state. It returns nil if no replica reports its usage.
func latestStateUsage(list []deploy.Status) (latest *usageview.Status) {
	var height uint64
	for i := range list {
		said := &list[i].Said
		if said.StateUsage != nil && said.DivergedAt == 0 && said.Height >= height {
			latest = said.StateUsage
			height = said.Height
		}
	}
	return latest
}
