// SPDX-License-Identifier: Apache-2.0

package page

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/workloads/market"
)

func TestDevicePageShowsLockedAndPermanentFeatures(t *testing.T) {
	f := newFixtureWithRules(t, market.MaxRules(), func(g *market.Genesis) {
		g.Params = []market.GenesisParam{{Key: market.Tier, Value: 2}}
	})
	unlock := &market.FeatureUnlock{Device: f.addDevice("plug", 0, 0, 0, 0), Feature: 7, Until: market.Forever}
	path := fmt.Sprintf("/devices/%x", unlock.Device)
	f.do(owner, unlock)
	require.Contains(t, f.read(path), "Feature 7 | on, but locked | no")
	f.do(maker, unlock)
	require.Contains(t, f.read(path), "Feature 7 | on permanently | permanently")
	require.Contains(t, f.read(path), "feature 7 is on permanently")
}
