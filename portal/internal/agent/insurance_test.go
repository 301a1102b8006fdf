// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/internal/api"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/internal/portaltest"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

// newPausingDeviceFixture returns a ledger that pauses if its clocks jump. Its device is registered and has an account.
func newPausingDeviceFixture(t *testing.T) *deviceFixture {
	scheme := auth.RealApp()
	g := &market.Genesis{
		Chain: 7, Rules: market.MaxRules(), F: 1, Replicas: []uint64{11, 12, 13, 14},
		Models: []market.GenesisModel{{ID: market.ID{1}, Model: market.Model{OEM: 4}}},
	}
	for _, n := range []uint64{1, 4, 11, 12, 13, 14, 99} {
		a := market.GenesisAccount{ID: n, Key: scheme.Public(seedOf(n)), Balance: 3000}
		if n == 4 {
			a.Roles = market.OEM
		}
		g.Accounts = append(g.Accounts, a)
	}
	s := &deviceFixture{T: t, Cluster: portaltest.NewPausing(t, g, scheme), device: market.DeviceID(scheme.Public(seedOf(99)))}
	s.broker.Address = "mqtt://first.invalid:1883"
	h, err := api.New(s.Ledger, s.Cluster, api.Options{
		Log: loggerOrDiscard(nil), Reads: 1e6, Writes: 1e6, Broker: &s.broker, Things: t.TempDir(),
		Origin: func() time.Time { return time.Unix(3600, 0) },
	})
	require.NoError(t, err)
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	s.url = server.URL
	require.NoError(t, s.syncDevice(1, Device{}))
	return s
}

// tickAt orders a tick for each reading of the validators' clocks, and returns the ledger time.
func (s *deviceFixture) tickAt(readings ...uint64) (now uint64) {
	for _, at := range readings {
		var tick uint64
		s.Ledger.View(func(v *ledger.View) { tick = v.Clock().Tick + 1 })
		var reports []market.ClockReport
		for r := range uint16(3) {
			reports = append(reports, market.SignClock(auth.RealApp(), seedOf(11+uint64(r)), 7, r, tick, at))
		}
		op, err := market.NewClockTick(7, tick, reports)
		require.NoError(s, err)
		_, err = s.Order(op)
		require.NoError(s, err)
	}
	s.Ledger.View(func(v *ledger.View) { now = v.Now() })
	return now
}

func TestReportFollowsThePreviousReadingUnlessItIsMisdated(t *testing.T) {
	const hour = 3_600_000
	for name, row := range map[string]struct {
		laterTicks []uint64
		misdated   bool
	}{
		"wall-clock time":             {nil, false},
		"rewound":                     {[]uint64{9000}, true},
		"rewound to within the drift": {[]uint64{2 * hour, hour - 4000}, false},
		"rewound and corrected":       {[]uint64{9000, hour}, false},
		"rewound behind ledger time":  {[]uint64{1000}, true},
		"rewound to beyond the drift": {[]uint64{hour - 6000}, true},
	} {
		t.Run(name, func(t *testing.T) {
			s := newPausingDeviceFixture(t)
			s.tickAt(hour)
			sensor := Covers{User{Portal: s.url, Key: seedOf(99)}}
			_, account, err := sensor.login(t.Context())
			require.NoError(t, err)
			_, err = account.Send(t.Context(), &market.ReadingAppend{Device: s.device, Seq: 1, Time: hour})
			require.NoError(t, err)
			want := s.tickAt(row.laterTicks...)
			if !row.misdated {
				want = hour + 1
			}

			_, err = sensor.Report(t.Context(), 230, 1)
			require.NoError(t, err)
			d, _ := s.records()
			require.Equal(t, []uint64{2, want}, []uint64{d.ReadSeq, d.ReadTime})
		})
	}
}
