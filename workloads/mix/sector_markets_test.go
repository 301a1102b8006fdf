// SPDX-License-Identifier: Apache-2.0

package mix

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/arrival"
	"github.com/edgebft/edgebft/workloads/load"
	"github.com/edgebft/edgebft/workloads/market"
)

func retentionParams(ms uint64) []market.GenesisParam {
	return []market.GenesisParam{{Key: market.TRetain, Value: ms}}
}

// watchTransactions registers a callback for every transaction that the host applies, except clock ticks.
func (s *testHost) watchTransactions(see func(p market.Payload, bytes int)) {
	s.onApplied = func(op, _ []byte) {
		x, p, err := market.DecodeTx(op)
		require.NoError(s.t, err)
		if x.Type != market.TypeClockTick {
			see(p, len(op))
		}
	}
}

// snapshotBytes returns the size of the ledger's snapshot in bytes.
func (s *testHost) snapshotBytes() int {
	var b bytes.Buffer
	require.NoError(s.t, s.state.Snapshot(&b))
	return b.Len()
}

// runOpenLoop runs an open loop with the given arrivals, or with the timetable if Config.Day is set.
func (s *testHost) runOpenLoop(arrivals string, clients int, lasts time.Duration) *Generator {
	var g *Generator
	var err error
	if cfg := &s.world.cfg; cfg.Day != 0 {
		s.load, err = load.NewPlanned(s.loadConfig(&g))
	} else {
		var a arrival.Config
		a, err = arrival.Parse(arrivals, cfg.Rate)
		require.NoError(s.t, err)
		s.load, err = load.NewOpen(load.OpenConfig{Config: s.loadConfig(&g), Arrivals: a})
	}
	require.NoError(s.t, err)
	s.runLoad(clients, lasts)
	return g
}

// Tier 2 workloads match the workload table in mix and mean size. Closing transactions appear if Explicit is set.
// Otherwise the ledger rejects nothing, and the size of its state stays flat.
func TestTier2Mixes(t *testing.T) {
	testenv.Slow(t)
	charging := map[market.Type]float64{market.TypeSessionReserve: 33, market.TypeSessionStart: 31, market.TypeSessionStop: 31, market.TypeTariffPut: 3}
	energy := map[market.Type]float64{market.TypeEnergyOrder: 48, market.TypeMeterDeliver: 48, market.TypeSlotOpen: 2}
	for _, c := range []struct {
		name, id string
		bytes    float64
		shares   map[market.Type]float64
		closing  market.Type
	}{
		{"charging", "w6", 176, charging, 0},
		{"charging, explicit", "w6", 176, charging, market.TypeSessionExpire},
		{"supply chain", "w7", 215, map[market.Type]float64{market.TypeEpcisAnchor: 99, market.TypeShipmentEscrow: 1}, 0},
		{"energy", "w9", 129, energy, 0},
		{"energy, explicit", "w9", 129, energy, market.TypeSlotClear},
		{"city", "city", 173, nil, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			if c.closing != 0 {
				testenv.Campaign(t)
			}
			cfg := singleFamilyConfig(c.id)
			cfg.Explicit, cfg.Devices = c.closing != 0, 200
			s := newTestHost(t, cfg, modelledScheme())
			var bytes, count float64
			var before int
			total := map[market.Type]float64{}
			s.watchTransactions(func(p market.Payload, n int) {
				if s.now < protocols.Time(2*time.Second) {
					return
				}
				if count == 0 {
					before = s.snapshotBytes()
				}
				bytes, count = bytes+float64(n), count+1
				total[p.Type()]++
			})
			var g *Generator
			var err error
			s.load, err = load.NewClosed(load.ClosedConfig{Config: s.loadConfig(&g)})
			require.NoError(t, err)
			s.runLoad(16, 6*time.Second)
			logStats(t, g)
			t.Logf("%.1f bytes; state of %d, then %d bytes; %v", bytes/count, before, s.snapshotBytes(), total)
			require.InEpsilon(t, c.bytes, bytes/count, 0.01)
			for typ, share := range c.shares {
				require.InEpsilon(t, share, 100*total[typ]/count, 0.1, "%v", typ)
			}
			require.NoError(t, market.Check(s.state))
			if cfg.Explicit {
				require.InEpsilon(t, 2, 100*total[c.closing]/count, 0.1)
				require.Less(t, g.Stats().Rejected*100, g.Stats().Sent)
				return
			}
			require.Zero(t, g.Stats().Rejected)
			if c.id != "city" { // in city, registrations and access grants are permanent
				require.Less(t, s.snapshotBytes(), before*5/4)
			}
		})
	}
}

// For any arrival process and latency, the generator has transactions to send and the ledger accepts them.
func TestTier2InAnOpenLoop(t *testing.T) {
	for _, id := range []string{"w6", "w7", "w9"} {
		for name, c := range map[string]struct {
			arrivals string
			rate     arrival.Rate
			latency  time.Duration
		}{
			"sparse": {"poisson", 10, 5 * time.Millisecond},
			"bursts": {"mmpp:quiet=2s,burst=200ms", 100, 5 * time.Millisecond},
			"slow":   {"poisson", 100, 300 * time.Millisecond},
		} {
			t.Run(id+", "+name, func(t *testing.T) {
				cfg := singleFamilyConfig(id)
				cfg.Rate, cfg.Clients, cfg.Tick, cfg.Devices, cfg.Params = c.rate*arrival.PerSecond, 100, 100*time.Millisecond, 200, nil
				s := newTestHost(t, cfg, modelledScheme())
				s.latency = func() time.Duration { return c.latency }
				g := s.runOpenLoop(c.arrivals, cfg.Clients, 20*time.Second)
				logStats(t, g)
				st := s.load.(load.Load).Stats()
				require.Less(t, st.Held*50, st.Submitted)
				require.LessOrEqual(t, g.Stats().Rejected*500, g.Stats().Sent)
			})
		}
	}
}

// With a timetable, each family gets its share of the rate and has its own arrival pattern over the day.
func TestTimetable(t *testing.T) {
	const slot = 3 * time.Second
	cfg := singleFamilyConfig("whole city")
	cfg.Day, cfg.Rate, cfg.Devices = slotsPerDay*slot, 80*arrival.PerSecond, 200
	cfg.Services, cfg.Epochs, cfg.EpochTicks = 4, slotsPerDay, 60
	s := newTestHost(t, cfg, modelledScheme())
	var late, orders float64
	s.watchTransactions(func(p market.Payload, _ int) {
		if o, ok := p.(*market.EnergyOrder); ok {
			a, err := market.DecodeAnswer(s.state.Query(market.NewQuery(market.QuerySlot, market.SlotID(o.Market, o.Slot))))
			require.NoError(t, err)
			var v market.Slot
			require.NoError(t, market.DecodeRecord(a.Body, &v))
			if orders++; time.Duration(v.Gate)*time.Millisecond-time.Duration(s.Clock()) < slot/20 {
				late++
			}
		}
	})
	g := s.runOpenLoop("", 64, cfg.Day)
	logStats(t, g)
	require.Zero(t, g.Stats().Rejected)
	require.Less(t, s.load.(load.Load).Stats().Held*200, g.Stats().Sent)
	require.NoError(t, market.Check(s.state))
	require.InDelta(t, 0.5, late/orders, 0.05, "orders just before the gate")

	var byHour [numAllFamilies][24]int
	var all [numAllFamilies]float64
	for _, x := range s.samples {
		require.LessOrEqual(t, x.Sent.Sub(x.Intended), 20*time.Millisecond)
		if Family(x.Class) == Anchor {
			require.Less(t, time.Duration(x.Intended)%slot, slot/15+20*time.Millisecond)
		}
		byHour[x.Class][time.Duration(x.Intended)*24/cfg.Day]++
		all[x.Class]++
	}
	for f := range numAllFamilies {
		want := float64(*cfg.Weight(f)) / float64(cfg.totalWeight()) * 80 * cfg.Day.Seconds()
		require.InDelta(t, want, all[f], want*0.3, "%v", f)
	}
	require.Greater(t, byHour[Access][18], 2*byHour[Access][6])
	require.Greater(t, byHour[Charging][8], 10*byHour[Charging][13])
	require.Greater(t, byHour[Charging][17], 4*byHour[Charging][13])
}

// A timetable continues even with too few clients, and the latency of a queued transaction counts from its due time.
func TestTimetableDoesNotWaitForClients(t *testing.T) {
	cfg := singleFamilyConfig("w7")
	cfg.Day, cfg.Rate = 24*time.Minute, 400*arrival.PerSecond
	s := newTestHost(t, cfg, modelledScheme())
	s.latency = func() time.Duration { return 20 * time.Millisecond }
	s.runOpenLoop("", 1, 2*time.Second)
	last := s.samples[len(s.samples)-1]
	require.Greater(t, last.Sent.Sub(last.Intended), time.Second)
	l, answered := s.load.(load.Load), len(s.samples)
	waiting := l.Stats().Waiting
	require.Greater(t, waiting, 100)
	l.Close(s.now)
	require.Len(t, s.samples, answered+waiting+1, "queued and in-flight transactions have timed out")
}

func TestTier2IsChecked(t *testing.T) {
	for want, change := range map[string]func(*Config){
		"weight of energy is -1":                     func(c *Config) { *c.Weight(Energy) = -1 },
		"a day of 960 ticks or more, which is 48s":   func(c *Config) { c.Rate, c.Day = arrival.PerSecond, time.Second },
		"before meters have reported on them; give ": func(c *Config) { c.Params = retentionParams(10) },
	} {
		c := singleFamilyConfig("w9")
		change(&c)
		require.ErrorContains(t, c.Check(), want)
	}
}
