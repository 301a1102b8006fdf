// SPDX-License-Identifier: Apache-2.0

package mix

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/workloads/load"
	"github.com/edgebft/edgebft/workloads/market"
)

// Existing clusters keep their ledger rules, so every session must be valid both before and after version 5 of the
// rules.
func TestSessionsFollowTheLedgersRules(t *testing.T) {
	for _, id := range []string{"w4u", "w7", "w8", "w9", "whole city"} {
		for _, rules := range []uint8{0, market.MaxRules()} {
			cfg, c := singleFamilyConfig(id), testCluster()
			cfg.Devices, cfg.Services, cfg.Users, cfg.Hot, c.Rules = 20, min(cfg.Services, 4), 20, 0, rules
			s := newTestHostOn(t, cfg, c, modelledScheme())
			require.Equal(t, rules != 0, s.world.Genesis().Rules == market.MaxRules())
			codes := make(map[market.Code]int)
			s.onApplied = func(_, result []byte) { codes[market.CodeOf(result)]++ }
			var g *Generator
			var err error
			s.load, err = load.NewClosed(load.ClosedConfig{Config: s.loadConfig(&g)})
			require.NoError(t, err)
			s.runLoad(2, time.Second)
			require.NotZero(t, codes[market.OK])
			for _, code := range []market.Code{market.ErrEncoding, market.ErrRole, market.ErrTerm, market.ErrTermsChanged} {
				require.Zero(t, codes[code], "%s under rules %d: %v", id, rules, code)
			}
		}
	}
}
