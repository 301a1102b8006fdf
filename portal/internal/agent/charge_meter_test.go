// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/internal/ocpp"
)

func TestMeterShapesBillTheDeliveredEnergy(t *testing.T) {
	const (
		begin = `{"value":500,"context":"Transaction.Begin"}`
		end   = `{"value":600,"context":"Transaction.End"}`
		apart = `]},{"sampledValue":[`
	)
	phases := func(wh int) string {
		return fmt.Sprintf(`{"value":%d,"phase":"L1"}%s{"value":%[1]d,"phase":"L2"}`, wh, apart)
	}
	// The start is submitted after the second of the three events.
	for name, events := range map[string][3]string{
		"body":                {`{"value":500,"location":"Body"}`, "", `{"value":600,"location":"Body"}`},
		"two meters":          {`{"value":9,"location":"Body"},` + begin, end, `{"value":9000,"location":"Body"}`},
		"late first reading":  {"", `{"value":540}`, begin + apart + end},
		"readings at the end": {"", "", begin + apart + end},
		"begin after end":     {begin, "", end + "," + begin},
		"only begin repeated": {begin, `{"value":600}`, begin},
		"phases apart":        {phases(250), "", phases(300)},
		"partial phases":      {phases(250), "", phases(300) + apart + `{"value":301,"phase":"L1"}`},
		"malformed neighbour": {begin, "", `{"measurand":"Voltage","value":[]},{"value":"600"}`},
	} {
		c, s := new(charge), new(session)
		for i, kind := range []string{ocpp.Started, ocpp.Updated, ocpp.Ended} {
			s.StartWh, c.Unmetered = c.buildStart().MeterWh, c.First == nil
			e := transactionEvent(kind, int32(i), int64(i+1), 0)
			require.NoError(t, json.Unmarshal([]byte(`[{"sampledValue":[`+events[i]+`]}]`), &e.MeterValues))
			readings, _ := e.Readings()
			c.applyEvent(e, readings)
		}
		p, err := c.buildStop(s, msPerHour)
		require.NoError(t, err)
		require.EqualValues(t, 100, p.MeterWh-s.StartWh, name)
	}
}

func TestUnmeteredChargeWarnsAndStartsInTime(t *testing.T) {
	kept, err := openPersistentList[*charge](filepath.Join(t.TempDir(), "charges"), "charges", "--charges")
	require.NoError(t, err)
	defer kept.close()
	var log strings.Builder
	b := &bridge{charges: kept, log: slog.New(slog.NewTextHandler(&log, nil))}
	e := transactionEvent(ocpp.Started, 0, 1, 0)
	e.MeterValues, e.EVSE = nil, &ocpp.EVSE{ID: 1}
	c, err := b.storeEvent(e)
	require.NoError(t, err)
	require.Contains(t, log.String(), "TxStartedMeasurands")
	for _, left := range []uint64{expiryMarginMS + 1, expiryMarginMS} {
		p, err := b.buildStartIfDue(c, left)
		require.NoError(t, err)
		require.Equal(t, left == expiryMarginMS, p != nil)
		require.Equal(t, left == expiryMarginMS, c.Unmetered)
	}
}

func TestUnpaidChargesMustStop(t *testing.T) {
	hourly := tariff{HourPrice: 60}
	for c, want := range map[charge]bool{
		{Session: id{1}, Tariff: hourly, Locked: 60, Received: 1}:                  false,
		{Session: id{1}, Tariff: hourly, Locked: 59, Received: 1}:                  true,
		{Session: id{1}, Done: true}:                                               true,
		{Session: id{1}, Done: true, Over: true}:                                   false,
		{Status: ocpp.NotAtThisLocation}:                                           true,
		{Status: ocpp.Invalid}:                                                     false,
		{Status: ocpp.Invalid, First: &meterReading{}, Last: &meterReading{Wh: 1}}: true,
	} {
		require.Equal(t, want, c.mustStop(time.UnixMilli(msPerHour)), "%+v", c)
	}
}
