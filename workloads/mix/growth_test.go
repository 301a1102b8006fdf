// SPDX-License-Identifier: Apache-2.0

package mix

import (
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/marketmodel"
	"github.com/edgebft/edgebft/internal/contract/usage"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/internal/measure/lifetime"
	"github.com/edgebft/edgebft/workloads/arrival"
	"github.com/edgebft/edgebft/workloads/load"
	"github.com/edgebft/edgebft/workloads/market"
)

// siteLife is a site that registers no new devices, and runs on a ledger with a budget.
type siteLife struct {
	devices       int
	rate          arrival.Rate
	tick          time.Duration
	budget        uint64
	duration      time.Duration
	comparesModel bool
	params        []market.GenesisParam
	// acceptedByType, if set, counts the accepted transactions.
	acceptedByType map[market.Type]float64
}

func liveHeapBytes() uint64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

// run returns the ledger's usage and the growth of the heap after each tenth of the site's life.
func (c siteLife) run(t *testing.T) (reports []usage.Report, heaps []uint64) {
	cfg := Config{
		Weights:      Weights{Auction: 30, Service: 25, Channel: 25, Transfer: 10},
		BondPermille: 400, DefaultPermille: 200, UnrevealedPermille: 20, FailPermille: 50, Services: 16, EpochTicks: 10,
		Clients: 16, Devices: c.devices, Tick: c.tick, Rate: c.rate,
		Params: append([]market.GenesisParam{{Key: market.StateBudget, Value: c.budget}}, c.params...),
	}
	cluster := testCluster()
	cluster.Rules = market.MaxRules()
	runtime.GC() // pools and finalizers keep parts of an earlier test's ledger for one more collection
	initialHeap := liveHeapBytes()
	s := newTestHostOn(t, cfg, cluster, modelledScheme())
	var g *Generator
	arrivals := arrival.Config{Kind: arrival.Poisson, Rate: cfg.Rate}
	var err error
	s.load, err = load.NewOpen(load.OpenConfig{Config: s.loadConfig(&g), Arrivals: arrivals})
	require.NoError(t, err)
	model, codes := marketmodel.New(s.world.Genesis()), make(map[market.Code]int)
	s.onApplied = func(op, result []byte) {
		codes[market.CodeOf(result)]++
		if c.acceptedByType != nil && market.CodeOf(result) == market.OK {
			tx, _, err := market.DecodeTx(op)
			require.NoError(t, err)
			c.acceptedByType[tx.Type]++
		}
		s.samples = s.samples[:0]
		now := time.Duration(s.state.Now()) * time.Millisecond
		if c.comparesModel {
			want, _ := model.Apply(op, s.verify)
			require.Equal(t, want, result)
			require.NoError(t, model.Compare(s.state))
		}
		if s.state.Version()%4096 == 0 {
			s.state.Root() // the Merkle tree is a large part of the heap
		}
		if now < c.duration/10*time.Duration(len(reports)+1) {
			return
		}
		require.NoError(t, market.Check(s.state)) // includes the conservation of money
		r, heap := s.state.StateUsage(), liveHeapBytes()-initialHeap
		reports, heaps = append(reports, r), append(heaps, heap)
		t.Logf("%9v: %d operations; %d KiB used, %d KiB of it history reaching back %v; heap %d KiB",
			now.Round(time.Minute), s.state.Version(), r.Used>>10, r.History>>10, r.Reach.Round(time.Minute), heap>>10)
	}
	s.runLoad(cfg.Clients, c.duration+2*c.tick+s.world.cfg.Lead())
	t.Logf("results: %v", codes)
	require.Zero(t, codes[market.ErrStateFull]+codes[market.ErrShareFull], "transactions were rejected for lack of room")
	require.Len(t, reports, 10)
	return reports, heaps
}

// requireLevel checks that the state has reached its budget in the first half of the site's life, and that the heap has
// stopped growing.
func (c siteLife) requireLevel(t *testing.T) {
	reports, heaps := c.run(t)
	for _, r := range reports[4:] {
		require.InDelta(t, 0.9, float64(r.Used)/float64(c.budget), 0.02)
	}
	if c.budget >= 16<<20 { // a smaller ledger is lost in the heap of the test
		require.Less(t, float64(slices.Max(heaps)), 1.5*float64(c.budget), "the default budget relies on this ratio")
		require.Less(t, float64(heaps[9]), 1.05*float64(heaps[4]))
	}
}

func TestBudgetBelowTheInitialStateIsRefused(t *testing.T) {
	cluster := testCluster()
	cluster.Rules = market.MaxRules()
	_, err := NewWorld(Config{
		Weights: Weights{Transfer: 1}, Clients: 16, Devices: 4000, Tick: time.Second,
		Params: []market.GenesisParam{{Key: market.StateBudget, Value: 1 << 20}},
	}, cluster, modelledScheme())
	require.ErrorContains(t, err, "but state_budget is 1048576")
}

const day = 24 * time.Hour

func TestStateLevelsOff(t *testing.T) {
	testenv.Slow(t)
	siteLife{devices: 20, rate: arrival.PerSecond, tick: 10 * time.Second, budget: 4 << 20, duration: day}.requireLevel(t)
}

// The advice's size per verdict was measured at twenty times this rate. Grants are short, so that only services
// accumulate.
func TestAdvicePredictsTheServicesThatHoldSlashedStake(t *testing.T) {
	c := siteLife{
		devices: 20, rate: arrival.PerSecond / 2, tick: 10 * time.Second, budget: 64 << 20, duration: 20 * time.Hour,
		params:         []market.GenesisParam{{Key: market.GrantTerm, Value: 600_000}},
		acceptedByType: make(map[market.Type]float64),
	}
	reports, _ := c.run(t)
	verdicts := c.acceptedByType[market.TypeVerdictFinalize] + c.acceptedByType[market.TypeSampleReport]
	holds := lifetime.Holds{VerdictsPerS: verdicts / c.duration.Seconds()}
	current := func(r usage.Report) float64 { return float64(r.Used - r.History) }
	require.InEpsilon(t, current(reports[9])-current(reports[0]), float64(holds.Bytes(c.duration*9/10)), 0.25)
}

func TestStateLevelsOffForAWeek(t *testing.T) {
	testenv.Long(t)
	c := siteLife{devices: 1000, rate: 100 * arrival.PerSecond, tick: time.Second, budget: 200 << 20, duration: 7 * day}
	c.requireLevel(t)
}

func TestStateLevelsOffForAYear(t *testing.T) {
	testenv.Long(t)
	c := siteLife{devices: 100, rate: arrival.PerSecond / 4, tick: time.Minute, budget: 16 << 20, duration: 365 * day}
	c.requireLevel(t)
}

// The model's time per operation grows with the state, so this site is small.
func TestModelAgreesOnADayWithABudget(t *testing.T) {
	testenv.Long(t)
	siteLife{
		devices: 8, rate: arrival.PerSecond / 4, tick: time.Minute, budget: 3 << 19, duration: day, comparesModel: true,
	}.requireLevel(t)
}
