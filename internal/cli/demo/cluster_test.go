// SPDX-License-Identifier: Apache-2.0

package demo

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/node"
)

func TestDemoStopsAtMostF(t *testing.T) {
	for _, s := range []deploy.Status{
		{State: "down"}, {State: "starting"}, {State: "paused"}, {State: "up", Said: node.State{Unready: true}},
	} {
		list := []deploy.Status{s, {Replica: 1, State: "up"}, {Replica: 2, State: "up"}}
		require.NoError(t, checkValidatorMayStop(list, 0, 1))
		require.ErrorContains(t, checkValidatorMayStop(list, 1, 1), "tolerates 1")
		require.NoError(t, checkValidatorMayStop(list, 1, 2))
	}
}
