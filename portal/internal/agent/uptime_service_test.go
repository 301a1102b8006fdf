// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
)

// Times are in seconds. The service starts at 0, and its second epoch is measured.
func TestUptimeFollowsIntervalAndProvider(t *testing.T) {
	for name, c := range map[string]struct {
		interval, epoch, watchFrom, takeover uint64
		first, period, last                  uint64 // the schedule of the readings
		up                                   int    // -1: no report
	}{
		"10 s plug":                 {300, 3600, 0, 0, 9, 10, 7200, 3600},
		"300 s plug with drift":     {300, 3600, 0, 0, 299, 310, 7200, 3600},
		"late auditor":              {300, 3600, 4000, 0, 4299, 300, 7200, 3600},
		"too late auditor":          {300, 3600, 5500, 0, 5500, 300, 7200, -1},
		"half the rate":             {10, 3600, 0, 0, 0, 20, 7200, 1800},
		"dies":                      {300, 3600, 0, 0, 0, 10, 4000, 700},
		"died earlier":              {300, 3600, 0, 0, 0, 10, 100, 0},
		"never publishes":           {300, 3600, 0, 0, 1, 1, 0, 0},
		"nothing due yet":           {300, 12, 0, 0, 1, 1, 0, -1},
		"epoch between readings":    {300, 12, 0, 0, 5, 300, 24, 12},
		"takeover":                  {10, 3600, 0, 6000, 6009, 10, 7200, 3600},
		"takeover without interval": {0, 3600, 0, 6000, 6000, 1, 7200, 3600},
		"silent successor":          {300, 3600, 0, 6000, 0, 10, 5990, 0},
	} {
		list := []service{{IntervalMS: 1000 * c.interval, EpochMS: uint32(1000 * c.epoch), Active: 1}}
		s, y := &list[0], &tally{slotMS: 1000}
		y.trackServices(list, 1000*c.watchFrom)
		for at := c.first; at <= c.last; at += c.period {
			y.addReading(1000 * at)
		}
		y.addWatched(1000*c.watchFrom, 2000*c.epoch)
		if s.Judged = 1; c.takeover != 0 {
			s.Active, s.LastSwitch = 2, 1
			y.trackServices(list, 1000*c.takeover)
		}
		text, err := y.encode()
		require.NoError(t, err)
		restarted, provider := new(tally), s.Active
		require.NoError(t, json.Unmarshal(text, restarted))
		s.Active, s.LastSwitch = 3, 2
		restarted.trackServices(list, 2000*c.epoch)
		up, ok := restarted.measureUptime(s, provider)
		require.Equal(t, c.up >= 0, ok, name)
		require.EqualValues(t, 1000*max(c.up, 0), up, name)
	}
}

func TestUptimeExcludesStalls(t *testing.T) {
	for _, interval := range []uint64{0, 1000} {
		for stall, want := range map[span]uint64{{}: 15_000, {5000, 10_000}: 20_000, {5000, 9000}: 18_750, {0, 4000}: 15_000} {
			list, y := []service{{IntervalMS: interval, EpochMS: 20_000, Active: 1}}, &tally{slotMS: 1000}
			y.trackServices(list, 0)
			y.addReading(0)
			y.addReading(60_000) // the estimate of ledger time ran ahead during an outage
			y.rewind(0)
			y.Stalls = []span{stall}
			for at := uint64(1000); at <= 20_000; at += 1000 {
				if at < 5000 || at >= 10_000 {
					y.addReading(at)
				}
			}
			y.addWatched(0, 20_000)
			up, _ := y.measureUptime(&list[0], 1)
			require.Equal(t, want, up, "interval %d, stall %v", interval, stall)
		}
	}
}
