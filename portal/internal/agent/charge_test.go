// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"crypto/sha256"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/edgebft/edgebft/portal/internal/ocpp"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

// transactionEvent returns an event at the given minute of the station's clock.
func transactionEvent(kind string, seq int32, minute int64, wh float64) *ocpp.TransactionEvent {
	e := &ocpp.TransactionEvent{Type: kind, SeqNo: &seq, Timestamp: time.Unix(60*minute, 0)}
	e.MeterValues = []ocpp.MeterValue{{Timestamp: e.Timestamp, Samples: []ocpp.Sample{{Value: &wh}}}}
	return e
}

func chargeOf(events ...*ocpp.TransactionEvent) *charge {
	c := new(charge)
	for _, e := range events {
		readings, _ := e.Readings()
		c.applyEvent(e, readings)
	}
	return c
}

// The driver plugs in, presents a wrong token, and then the right token. Billed time starts with the right token.
func TestChargeToleratesReorderedAndDuplicateEvents(t *testing.T) {
	events := []*ocpp.TransactionEvent{
		transactionEvent(ocpp.Started, 0, 10, 1000), transactionEvent(ocpp.Updated, 1, 11, 1000), transactionEvent(ocpp.Updated, 2, 12, 1000),
		transactionEvent(ocpp.Updated, 3, 40, 9000), transactionEvent(ocpp.Ended, 4, 162, 42_120),
	}
	events[0].EVSE, events[3].Offline = &ocpp.EVSE{ID: 2}, true
	events[1].Token, events[2].Token = &ocpp.Token{Token: "wrong"}, &ocpp.Token{Token: "RIGHT"}
	want := chargeOf(events...)
	require.Equal(t, &market.SessionStart{MeterWh: 1000, Time: 12 * 60_000}, want.buildStart())
	require.Equal(t, []any{"right", 2, true, true}, []any{want.Token, want.Connector, want.Offline, want.Whole})
	rapid.Check(t, func(t *rapid.T) {
		more := rapid.SliceOfN(rapid.SampledFrom(events), 0, 8).Draw(t, "repeated")
		require.Equal(t, want, chargeOf(rapid.Permutation(append(more, events...)).Draw(t, "order")...))
	})
	require.False(t, chargeOf(events[4]).Whole, "the last event alone lacks the initial meter reading")

	events[4].MeterValues = append(events[4].MeterValues, events[0].MeterValues[0])
	events[4].MeterValues[1].Samples[0].Context = ocpp.Begin
	last := chargeOf(events[3], events[4])
	require.True(t, last.Whole)
	require.Equal(t, &market.SessionStart{MeterWh: 1000, Time: 10 * 60_000}, last.buildStart())

	want.Tariff, want.Locked = tariff{KwhPrice: 25, HourPrice: 60}, 1178
	require.False(t, want.exceedsDeposit(events[4].Timestamp))
	require.True(t, want.exceedsDeposit(events[4].Timestamp.Add(time.Millisecond)))
}

// A station whose clock or meter jumps is still paid as much as the ledger allows.
func TestStopIsClampedToTheLedgersBounds(t *testing.T) {
	s := &session{StartWh: 1000, StartTime: 600_000}
	for end, want := range map[*ocpp.TransactionEvent][2]uint64{
		transactionEvent(ocpp.Ended, 1, 20, 3000):  {3000, 1_200_000},
		transactionEvent(ocpp.Ended, 1, 5, 7):      {1000, 600_000},
		transactionEvent(ocpp.Ended, 1, 999, 3000): {3000, 600_000 + msPerHour},
	} {
		c := chargeOf(end)
		p, err := c.buildStop(s, msPerHour)
		require.NoError(t, err)
		require.Equal(t, &market.SessionStop{MeterWh: want[0], Time: want[1], RecordHash: sha256.Sum256([]byte(c.Record))}, p)
	}
}

func TestChargesAreBounded(t *testing.T) {
	kept, err := openPersistentList[*charge](filepath.Join(t.TempDir(), "charges"), "charges", "--charges")
	require.NoError(t, err)
	defer kept.close()
	for i := range maxStoredCharges {
		kept.list = append(kept.list, &charge{Transaction: fmt.Sprint(i), Session: id{1}})
	}
	b := &bridge{charges: kept, log: slog.New(slog.DiscardHandler)}
	_, err = b.storeEvent(transactionEvent(ocpp.Started, 0, 1, 0))
	require.ErrorContains(t, err, "waiting to be submitted to the ledger")
	kept.list[7].Done = true
	_, err = b.storeEvent(transactionEvent(ocpp.Started, 0, 1, 0))
	require.NoError(t, err)
	require.Len(t, kept.list, maxStoredCharges)
	require.Equal(t, "8", kept.list[7].Transaction)
}

func TestTokenIsSharedOnlyByDriverAndStation(t *testing.T) {
	between := func(own, other byte, session byte) string {
		text, err := deriveToken([32]byte{own}, hash(auth.RealApp().Public([32]byte{other})), id{session})
		require.NoError(t, err)
		return text
	}
	require.Len(t, between(1, 2, 1), 20)
	require.Equal(t, between(1, 2, 1), between(2, 1, 1))
	require.NotEqual(t, between(1, 2, 1), between(3, 2, 1))
	require.NotEqual(t, between(1, 2, 1), between(1, 2, 2))
}

func TestProfiles(t *testing.T) {
	for name, want := range map[string][2]int32{"home": {-50, -50}, "solar": {-50, 1199}} {
		profile, err := Simulated(name)
		require.NoError(t, err)
		for i, at := range []int{2, 12} {
			expected, flowed := profile(time.Date(2026, 6, 1, at, 0, 0, 0, time.UTC), 15*time.Minute)
			require.Equal(t, want[i], expected)
			require.InEpsilon(t, expected, flowed, 0.17)
		}
	}
}

func TestTier2RejectsOlderLedgers(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write([]byte(`{"params":{"rules_version":"3"}}`))
	}))
	defer s.Close()
	require.ErrorIs(t, Tier2(t.Context(), s.URL), ErrTier)
}
