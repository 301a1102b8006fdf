// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"fmt"

	"github.com/edgebft/edgebft/experiments/scenario"
)

// findModelVersionMismatch looks for a replica that emulates its network links with a different model version from this
// program's. It returns a description of that replica, or "" if there is none.
func (c *testbed) findModelVersionMismatch(ctx context.Context) (string, error) {
	if c.Topology() == nil {
		return "", nil
	}
	replicas, err := c.Status(ctx)
	return describeModelMismatch(replicas), err
}

func describeModelMismatch(replicas []Status) string {
	for _, r := range replicas {
		if version := max(r.Said.ModelVersion, 1); r.Said.Topology != "" && version != scenario.ModelVersion {
			return fmt.Sprintf("replica %d shapes links with model version %d, the clients with version %d",
				r.Replica, version, scenario.ModelVersion)
		}
	}
	return ""
}
