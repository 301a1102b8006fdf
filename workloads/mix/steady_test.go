// SPDX-License-Identifier: Apache-2.0

package mix

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/load"
	"github.com/edgebft/edgebft/workloads/market"
)

// newSteadyHost returns a test host with a closed-loop load and the given mean latency.
func newSteadyHost(t *testing.T, cfg Config, clients int, latency time.Duration) *testHost {
	c := testCluster()
	c.CopyGenesis, cfg.Horizon, cfg.Clients = true, MinHorizon, clients
	s, r := newTestHostOn(t, cfg, c, modelledScheme()), rand.New(rand.NewPCG(1, 2))
	require.Zero(t, s.state.Version())
	s.tickPeriod = 2 * latency
	s.latency = func() time.Duration { return latency/2 + time.Duration(r.Int64N(int64(latency))) }
	var err error
	s.load, err = load.NewClosed(load.ClosedConfig{Config: load.Config{
		Generator: func(protocols.LoadEnv, int) load.Generator { return s.world.SteadyGenerator(0) },
	}})
	require.NoError(t, err)
	return s
}

// runSteadyMix runs a closed loop for a number of mean latencies, and returns the share of each class. It requires that
// the ledger accepts every transaction.
func runSteadyMix(t *testing.T, cfg Config, clients int, latency time.Duration, latencies int) []float64 {
	s := newSteadyHost(t, cfg, clients, latency)
	s.runLoad(clients, time.Duration(latencies)*latency)
	stats := s.world.script.g.Stats()
	require.Empty(t, stats.Codes)
	require.Zero(t, stats.Expired+stats.GivenUp)
	require.Greater(t, len(s.samples), clients*latencies*9/10, "clients waited for the generator")
	require.NoError(t, market.Check(s.state))
	shares := make([]float64, Unsent)
	for _, x := range s.samples {
		shares[x.Class] += 1 / float64(len(s.samples))
	}
	return shares
}

// Each real process builds the genesis state itself, whereas a simulation copies it from a template. Both must get the
// same state.
func TestSteadyStartHasOneGenesisOnBothHosts(t *testing.T) {
	root := func(copies bool) protocols.Digest {
		c := testCluster()
		c.CopyGenesis = copies
		w, err := NewWorld(Config{Weights: Weights{Auction: 1, Register: 1}, Horizon: MinHorizon, IdleDevices: 50}, c, modelledScheme())
		require.NoError(t, err)
		return w.Application().Root()
	}
	require.Equal(t, root(true), root(false))
}

func TestSteadyStartHasTheLongRunMix(t *testing.T) {
	testenv.Slow(t)
	for name, c := range map[string]struct {
		cfg     Config
		outcome market.Type
		share   float64
	}{
		"registrations": {Config{Weights: Weights{Register: 1}}, market.TypeDeviceRegister, 1. / 2},
		"auctions":      {Config{Weights: Weights{Auction: 1}, BondPermille: 1000}, market.TypeKeyDeliver, 1. / 13},
		"savs":          {Config{Weights: Weights{Service: 1}, NoSampling: true, Services: 1}, market.TypeVerdictFinalize, 10. / 119},
		"channels":      {Config{Weights: Weights{Channel: 1}}, market.TypeChannelClaim, 47. / 99},
		"market": {Config{
			Weights:      Weights{Register: 10, Auction: 30, Service: 25, Channel: 25, Transfer: 10},
			BondPermille: 400, DefaultPermille: 200, UnrevealedPermille: 20, FailPermille: 50, Services: 1,
		}, market.TypeVerdictFinalize, 0.25 * 10 / 182},
	} {
		t.Run(name, func(t *testing.T) {
			// After 400 request latencies, all sessions that were open at genesis have ended.
			long := runSteadyMix(t, c.cfg, 64, 20*time.Millisecond, testenv.Size(80, 2000))
			require.InEpsilon(t, c.share, long[slices.Index(txTypeByClass[:], c.outcome)], 0.02)
			require.InDeltaSlice(t, long, runSteadyMix(t, c.cfg, 32, 10*time.Second, 10), 0.025, "few slow clients")
			require.InDeltaSlice(t, long, runSteadyMix(t, c.cfg, MinHorizon/6, time.Second, 10), 0.01, "many clients")
		})
	}
}

// A genesis may list the voting panel of every epoch, or one standing panel for all epochs. Both must give the same
// results.
func TestStandingPanelsEqualListedPanels(t *testing.T) {
	c := testCluster()
	c.CopyGenesis = true
	w, err := NewWorld(Config{Weights: Weights{Service: 1}, NoSampling: true, Services: 1, Horizon: MinHorizon}, c, modelledScheme())
	require.NoError(t, err)
	listed, state := *w.Genesis(), w.Application()
	listed.StandingPanels = nil
	for _, p := range w.Genesis().StandingPanels {
		q := market.Ask(market.QueryService, func(v *market.Service) error {
			for p.Epoch = range v.Epoch { // the epochs that ended while the initial state was built
				listed.Panels = append(listed.Panels, p)
			}
			return nil
		}, p.Service)
		require.NoError(t, q.Answer(state.Apply(q.Op, nil)))
	}
	template, err := market.NewTemplateAfter(&listed, newScript(w).runPrelude)
	require.NoError(t, err)
	require.Equal(t, w.Application().Root(), template.New().Root())
}

func TestSteadyStartRefusals(t *testing.T) {
	require.ErrorContains(t, Config{Weights: Weights{Uptime: 1}, Horizon: MinHorizon}.Check(), "uptime has no steady start")
}

// A large Config.Horizon makes a service's epochs last more than a day of virtual time. The ledger must still accept
// such a service.
func TestSteadyStartPostsServicesWithALongHorizon(t *testing.T) {
	testenv.Campaign(t)
	cfg := Config{Weights: Weights{Service: 1, Transfer: 50}, NoSampling: true, Services: 1, Horizon: 40_000}
	_, err := NewWorld(cfg, testCluster(), modelledScheme())
	require.NoError(t, err)
}
