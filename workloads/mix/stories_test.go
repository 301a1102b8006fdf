// SPDX-License-Identifier: Apache-2.0

package mix

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/workloads/load"
	"github.com/edgebft/edgebft/workloads/market"
)

type eventCounts map[string]int

// storyRounds holds, for each of the four workloads, the documented numbers of transactions and events in one cycle of
// its sessions.
var storyRounds = map[string]struct {
	cfg          Config
	transactions int
	events       eventCounts
}{
	"registrations": {
		Config{Stories: true, Weights: Weights{Register: 1}},
		9,
		eventCounts{"certified_registrations": 2, "devices_sold": 1},
	},
	"auctions": {
		Config{Stories: true, Weights: Weights{Auction: 1}, BondPermille: 1000},
		123,
		eventCounts{"batch_requests": 1, "full_deposits": 20, "winners_defaulted": 1},
	},
	"savs": {
		Config{Stories: true, Weights: Weights{Service: 1}, NoSampling: true, Services: 40, FailPermille: 50},
		1354,
		eventCounts{"providers_slashed": 9, "providers_replaced": 9, "epochs_sampled": 12, "epochs_audited": 12},
	},
	"channels": {
		Config{Stories: true, Weights: Weights{Channel: 1}},
		99,
		eventCounts{"claims_paid_to_owners": 47},
	},
}

// reportedEvents counts the events in the samples.
func (s *testHost) reportedEvents() eventCounts {
	n := eventCounts{}
	for i, name := range s.world.StoryEvents() {
		for _, x := range s.samples {
			n[name] += int(x.StoryEvents >> i & 1)
		}
	}
	return n
}

// watchEvents counts events from the changes of the ledger's rows, independently of the generator.
func (s *testHost) watchEvents() eventCounts {
	n := eventCounts{}
	count := func(name string, occurred bool) {
		if occurred {
			n[name]++
		}
	}
	gains, newDevice, requested := map[uint64]uint64{}, false, false // by the current operation
	s.onApplied = func(op, _ []byte) {
		tx, _, _ := market.DecodeTx(op)
		count("certified_registrations", newDevice && tx.Type == market.TypeDeviceClaim)
		count("batch_requests", requested && tx.Type == market.TypeAuctionBatchOpen)
		gains, newDevice, requested = map[uint64]uint64{}, false, false
	}
	s.watcher = market.Watcher{
		Account: func(id uint64, before, now *market.Account) { gains[id] = now.Balance - before.Balance },
		Device: func(_ market.ID, before, now *market.Device) {
			newDevice = before == nil
			count("devices_sold", !newDevice && before.Owner != now.Owner && gains[before.Owner] == devicePrice)
		},
		Auction: func(_ market.ID, before, _ *market.Auction) { requested = before == nil },
		Bid: func(id market.ID, _ uint64, before, now *market.Bid) {
			a, _ := s.state.Auction(id)
			count("full_deposits", before == nil && a.Mode == market.Full)
			count("winners_defaulted", now != nil && now.State == market.BidDefaulted && before.State != now.State)
		},
		Service: func(_ market.ID, before, now *market.Service) {
			both := before != nil && now != nil && before.Active != 0 && now.Active != 0
			count("providers_replaced", both && before.Active != now.Active)
		},
		Judgement: func(id market.ID, _ uint32, _, now *market.Judgement) {
			if v, _ := s.state.Service(id); now != nil && now.Verdict != market.None {
				count("providers_slashed", now.Slashed > 0)
				count("epochs_sampled", v.Mechanism == market.Sampling)
				count("epochs_audited", v.Mechanism == market.Uptime)
			}
		},
		Channel: func(_ market.ID, _, now *market.Channel) {
			if now != nil && now.Paid > 0 {
				payee, _ := s.state.Account(now.Payee)
				device, _ := s.state.Device(market.DeviceID(payee.Key))
				count("claims_paid_to_owners", gains[device.Owner] == now.Paid && payee.Balance == 0)
			}
		},
	}
	return n
}

// runToCompletion opens sessions for three seconds after a cold start, and lets them finish.
func runToCompletion(t *testing.T, cfg Config, latency func() time.Duration) (reported, onLedger eventCounts, _ Stats) {
	cfg.Clients, cfg.Tick, cfg.Devices, cfg.RevealTenths = 16, 50*time.Millisecond, 200, 10
	s := newTestHost(t, cfg, modelledScheme())
	onLedger = s.watchEvents()
	s.latency = func() time.Duration {
		if time.Duration(s.now) > 3*time.Second {
			s.world.cfg.Weights = Weights{}
		}
		return latency()
	}
	var g *Generator
	var err error
	s.load, err = load.NewClosed(load.ClosedConfig{Config: s.loadConfig(&g)})
	require.NoError(t, err)
	s.runLoad(cfg.Clients, 40*time.Second)
	require.NoError(t, market.Check(s.state))
	s.world.cfg.Weights = cfg.Weights
	return s.reportedEvents(), onLedger, g.Stats()
}

func steadyLatency() time.Duration { return 20 * time.Millisecond }

func TestStoryEventsEqualTheLedgersChanges(t *testing.T) {
	for name, round := range storyRounds {
		t.Run(name, func(t *testing.T) {
			reported, onLedger, stats := runToCompletion(t, round.cfg, steadyLatency)
			require.Empty(t, stats.Codes)
			require.Len(t, onLedger, len(round.events))
			require.Equal(t, onLedger, reported)
		})
	}
}

func TestStoryEventsNeverExceedTheLedgersChanges(t *testing.T) {
	for _, name := range []string{"auctions", "savs"} {
		r := rand.New(rand.NewPCG(3, 4))
		reported, onLedger, stats := runToCompletion(t, storyRounds[name].cfg, func() time.Duration {
			if r.IntN(150) == 0 {
				return 4 * time.Second
			}
			return 5 * time.Millisecond
		})
		require.Positive(t, stats.Rejected, name)
		for event, n := range reported {
			require.LessOrEqual(t, n, onLedger[event], event)
		}
	}
}

// In the full-size test, the load outlasts all sessions that were open at genesis.
func TestSteadyStoriesKeepTheirShares(t *testing.T) {
	for name, round := range storyRounds {
		t.Run(name, func(t *testing.T) {
			s := newSteadyHost(t, round.cfg, 64, time.Second)
			onLedger := s.watchEvents()
			length := 80 * time.Second
			if name == "auctions" || name == "savs" {
				length = testenv.Size(length, 1200*time.Second)
			}
			s.runLoad(64, length)
			stats := s.world.script.g.Stats()
			require.Empty(t, stats.Codes)
			require.Zero(t, stats.Expired+stats.GivenUp)
			require.NoError(t, market.Check(s.state))
			requireShares := func(got eventCounts) {
				for event, n := range round.events {
					want := float64(n*len(s.samples)) / float64(round.transactions)
					require.InDelta(t, want, got[event], want/50+float64(n+3)/2, event)
				}
			}
			requireShares(onLedger)
			all := s.samples
			for i := range 4 {
				s.samples = all[i*len(all)/4 : (i+1)*len(all)/4]
				requireShares(s.reportedEvents())
			}
		})
	}
}

func TestStoriesResumeOnAUsedLedger(t *testing.T) {
	cfg := storyRounds["registrations"].cfg
	s, g := runClosedLoop(t, cfg, 4, 50*time.Millisecond)
	s.restartClients(cfg, time.Millisecond)
	var err error
	s.load, err = load.NewClosed(load.ClosedConfig{Config: s.loadConfig(&g)})
	require.NoError(t, err)
	s.runLoad(4, 50*time.Millisecond)
	require.Empty(t, g.Stats().Codes)
	require.Positive(t, s.reportedEvents()["devices_sold"])
}

func TestStoriesRejectUnsuitableOptions(t *testing.T) {
	require.ErrorContains(t, Config{Stories: true, Weights: Weights{Service: 1}, Panel: 1}.Check(), "panel is 1")
	require.ErrorContains(t, Config{Stories: true, Weights: Weights{Auction: 1}, Bidders: 1}.Check(), "bidders is 1")
	for _, p := range []market.GenesisParam{{Key: market.SlashBps, Value: 0}, {Key: market.SampleC, Value: sampleSize}} {
		cfg := storyRounds["savs"].cfg
		cfg.Params = []market.GenesisParam{p}
		require.ErrorContains(t, cfg.Check(), p.Key.String())
	}
	_, err := NewWorld(storyRounds["channels"].cfg, Cluster{Chain: 7, N: 4, F: 1, Rules: 5}, modelledScheme())
	require.ErrorContains(t, err, "stories need version 6")
}
