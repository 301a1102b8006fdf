// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// stuckEpochs is an Epochs that rejects every proof, so its epoch never advances.
type stuckEpochs struct{ epochCounter }

func (*stuckEpochs) Learn([]byte) {}

func TestRepeatedEpochExchangesAreRefused(t *testing.T) {
	c := newRelayCluster(t)
	var ahead epochCounter
	ahead.Store(3)
	replica := c.start(0, func(cfg *Config) { cfg.Epochs = &ahead })
	leaf := c.startFollower(leaf0, func(cfg *Config) { cfg.Epochs = new(stuckEpochs) })
	require.Zero(t, replica.Stats().Refused)
	testenv.Eventually(t, "both sides back off", func() bool {
		leaf.dialEpochExchange(leaf.member(0))
		return replica.Stats().Refused > 0 && leaf.Stats().Refused > 0
	})
	leaf.expectLog(t, "repeats an epoch exchange")
}
