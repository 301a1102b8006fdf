// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/contract/usageview"
)

func TestLatestStateUsageSkipsLaggingAndDivergedReplicas(t *testing.T) {
	want, other := &usageview.Status{UsedBytes: 1}, &usageview.Status{UsedBytes: 2}
	require.Same(t, want, latestStateUsage([]deploy.Status{
		{Said: node.State{Height: 5, StateUsage: want}},
		{Said: node.State{Height: 4, StateUsage: other}},
		{Said: node.State{Height: 6, StateUsage: other, DivergedAt: 3}},
		{Said: node.State{Height: 7}}, // an older release
	}))
}
