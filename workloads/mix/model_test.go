// SPDX-License-Identifier: Apache-2.0

package mix

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/marketmodel"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/workloads/load"
)

// The results and balances of all families' sessions match the reference model of the marketplace.
func TestSessionsMatchTheModel(t *testing.T) {
	configs := map[string]Config{"all": marketConfig()}
	for _, id := range []string{"w3b", "w4u", "w5x", "w6", "w7", "w8", "w9", "whole city"} {
		// These workloads have families that the mix "all" lacks.
		configs[id] = singleFamilyConfig(id)
	}
	for name, cfg := range configs {
		t.Run(name, func(t *testing.T) {
			if name == "all" || name == "w8" {
				testenv.Campaign(t)
			}
			cfg.Devices, cfg.Services, cfg.Users, cfg.Hot = 20, min(cfg.Services, 4), 20, 0
			s := newTestHost(t, cfg, modelledScheme())
			judge, err := marketmodel.NewJudge(s.world.Genesis())
			require.NoError(t, err)
			n := 0
			s.onApplied = func(op, result []byte) {
				n++
				require.Equal(t, result, judge.Apply(op, s.verify))
				require.NoError(t, judge.Err(), "operation %d", n)
				judge.Release(judge.Version())
			}
			var g *Generator
			s.load, err = load.NewClosed(load.ClosedConfig{Config: s.loadConfig(&g)})
			require.NoError(t, err)
			if cfg.hasTier2() { // use fewer clients, because tier 2 clients are never idle
				s.runLoad(2, time.Second)
			} else {
				s.runLoad(16, time.Second)
			}
			require.Greater(t, n, 20)
		})
	}
}
