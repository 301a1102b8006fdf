// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

func TestCapacityIsJustBelowLinkLimit(t *testing.T) {
	testenv.Campaign(t)
	topology := slowUplinkTopology(t)
	w, out := newCapturingIO()
	w.JSON = true
	require.NoError(t, Capacity(t.Context(), w, CapacityOptions{
		Percentile: "p99", Limit: time.Second, Interval: time.Minute,
		Sim: SimOptions{Set: []string{"protocol=xpaxos", "topology=" + topology, "workload.request_bytes=10kB", "window.precision=10%"}},
	}))
	type found struct {
		Rate    int `json:"capacity_tps"`
		Devices int
	}
	var got struct {
		found
		Degraded found
	}
	require.NoError(t, json.Unmarshal(out.Bytes(), &got))
	for _, c := range []found{got.found, got.Degraded} {
		require.Less(t, c.Rate, 100)
		require.Greater(t, c.Rate, 70)
		require.Equal(t, 60*c.Rate, c.Devices)
	}
}

func TestCapacityRejectsInvalidInput(t *testing.T) {
	pbft := func(set ...string) SimOptions { return SimOptions{Set: append([]string{"protocol=pbft"}, set...)} }
	for want, o := range map[string]CapacityOptions{
		"--p99 is 0s":          {Interval: time.Second},
		"--interval is 0s":     {Limit: time.Second},
		`did you mean "chain"`: {Limit: time.Second, Interval: time.Second, Sim: pbft("protocol=chian")},

		"cannot simulate the devices: portals is 0": {Limit: time.Second, Interval: time.Second, Sim: pbft("devices=9", "portals=0")},
		"portals serve only the marketplace":        {Limit: time.Second, Interval: time.Second, Sim: pbft("devices=9", "workload.app=kv")},
		"one transaction per minute":                {Limit: time.Second, Interval: time.Hour, Sim: pbft("devices=9")},
		"longer than the latency limit":             {Limit: time.Second, Interval: time.Second, Sim: pbft("workload.timeout=1s")},
	} {
		w, _ := newCapturingIO()
		o.Percentile = "p99"
		err := Capacity(t.Context(), w, o)
		require.ErrorContains(t, err, want)
		require.Equal(t, exit.Usage, exit.Code(err), want)
	}
}
