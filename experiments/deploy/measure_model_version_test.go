// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/scenario"
)

func TestShaperOfAnotherModelIsDetected(t *testing.T) {
	replicas := []Status{{Said: node.State{Topology: "wan", ModelVersion: scenario.ModelVersion}}, {Replica: 1, State: "down"}}
	require.Empty(t, describeModelMismatch(replicas))
	replicas = append(replicas, Status{Replica: 2, Said: node.State{Topology: "wan"}})
	require.Contains(t, describeModelMismatch(replicas), "replica 2 shapes links with model version 1")
}
