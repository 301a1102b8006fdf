// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"fmt"

	"github.com/edgebft/edgebft/experiments/scenario"
)

// otherShaper describes a replica that shapes its links with another model version than this program, or returns "".
func (c *testbed) otherShaper(ctx context.Context) (string, error) {
	if c.Topology() == nil {
		return "", nil
	}
	replicas, err := c.Status(ctx)
	return describeOtherShaper(replicas), err
}

func describeOtherShaper(replicas []Status) string {
	for _, r := range replicas {
		if version := max(r.Said.ModelVersion, 1); r.Said.Topology != "" && version != scenario.ModelVersion {
			return fmt.Sprintf("replica %d shapes links with model version %d, the clients with version %d",
				r.Replica, version, scenario.ModelVersion)
		}
	}
	return ""
}
