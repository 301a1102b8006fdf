// SPDX-License-Identifier: Apache-2.0

package netref

import (
	"context"
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
)

func parseLine(line string) ([]Row, error) {
	const header = "link,rtt_ms,rate_kbit,pattern,n,clients,size,count,window,pause_ms,reference\n"
	return Parse("rows.csv", []byte(header+line+"\n"))
}

func TestSampleMeetsTargets(t *testing.T) {
	rows, err := Builtin()
	require.NoError(t, err)
	// These rows cover every pattern. They also include the rows that depend most on channel access, slow start, loss
	// recovery, uplinks and radios.
	ids := []string{"d01", "d03", "d06", "d11", "d14", "d18", "e02", "e07", "d33", "d38", "d47", "d48", "u09", "v01", "r07", "l08", "m08"}
	rows = slices.DeleteFunc(rows, func(r Row) bool { return !slices.Contains(ids, r.ID) })
	report, err := Compare(t.Context(), rows, 1)
	require.NoError(t, err)
	require.Equal(t, len(ids), report.WithinClose, "%s", report)
}

func TestAllRowsMeetTargets(t *testing.T) {
	testenv.Campaign(t)
	rows, err := Builtin()
	require.NoError(t, err)
	report, err := Compare(t.Context(), rows, Seeds)
	require.NoError(t, err)
	require.NoError(t, report.Err(), "%s", report)

	// The rows with far radios have tighter targets.
	var far, within15 int
	for i, c := range report.Rows {
		if rows[i].FarTo > 0 {
			require.InDelta(t, 0, c.ErrorPermille, 200, c.ID)
			far++
			if max(c.ErrorPermille, -c.ErrorPermille) <= 150 {
				within15++
			}
		}
	}
	require.Equal(t, 28, far)
	require.GreaterOrEqual(t, 10*within15, 9*far)
}

func TestBadFarHostsAreRejected(t *testing.T) {
	for line, want := range map[string]string{
		"site-5ghz,,7200,":    "give these hosts",
		"site-5ghz,,7200,1-2": "within 0-1",
		"site-5ghz,,7200,1-0": "within 0-1",
		"site-5ghz,,7200,-1":  "within 0-1",
		"site-5ghz,,72,1":     "at least 100",
		"private,5,7200,1":    "applies only to Wi-Fi",
	} {
		_, err := Parse("rows.csv", []byte("link,rtt_ms,rate_kbit,far,pattern,size,reference\n"+line+",pair,100,1\n"))
		require.ErrorContains(t, err, want, line)
	}
}

func TestBoardsMatchPublishedFigures(t *testing.T) {
	data, err := os.ReadFile("published.csv")
	require.NoError(t, err)
	rows, err := Parse("published.csv", data)
	require.NoError(t, err)
	rows[0].Profile = "" // the default is the topology's board
	report, err := Compare(t.Context(), rows, 1)
	require.NoError(t, err)
	require.NoError(t, report.Err(), "%s", report)
}

// On a link of 100 Gbit/s, a pattern's result follows from its number of one-way delays, here 10 ms each.
func TestPatternsMatchTheirRoundTrips(t *testing.T) {
	for pattern, want := range map[string]float64{
		"pair,2,0,100,3,2,0":       100,
		"pair,2,0,100,1,1,7":       20,
		"upload,3,0,100,1,1,0":     150,
		"ring,4,0,100,1,1,0":       200,
		"broadcast,4,0,100,1,1,0":  50,
		"clients,2,5,100,1,1,0":    250,
		"chain,5,0,100,1,2,0":      40,
		"all-to-all,4,0,100,1,1,0": 100,
		"stream,2,0,100,1,1,50":    10,
	} {
		rows, err := parseLine("private,20,100000000," + pattern + ",1")
		require.NoError(t, err)
		got, err := rows[0].simulate(t.Context(), 1)
		require.NoError(t, err)
		require.InEpsilon(t, want, got, 0.001, pattern)
	}
}

func TestEachMessageIsOneWriteOfItsSize(t *testing.T) {
	rows, err := parseLine("site-5ghz,,,pair,2,0,40,3,1,1000,1")
	require.NoError(t, err)
	rows[0].Profile = "none"
	sim, err := rows[0].buildSimulation(1, new(meter))
	require.NoError(t, err)
	require.NoError(t, sim.Run(1000))
	stats := sim.Stats()
	const headers = 52 + 38 // TCP/IP and Ethernet
	require.EqualValues(t, 3*(40+headers), stats.Node(0).Sent[protocols.ClassOrder].Wire)
}

func TestBadRowsAreRejected(t *testing.T) {
	for line, want := range map[string]string{
		"wifi,,,pair,2,0,100,1,1,0,1":            "use one of site-2.4ghz, site-5ghz, private",
		"site-5ghz,,,star,2,0,100,1,1,0,1":       "use one of all-to-all",
		"site-5ghz,5,,pair,2,0,100,1,1,0,1":      "takes no rtt_ms",
		"private,0,100,pair,2,0,100,1,1,0,1":     "give the round-trip time",
		"private,5,0,pair,2,0,100,1,1,0,1":       "give the rate",
		"site-5ghz,,,ring,1,0,100,1,1,0,1":       "give at least 2",
		"site-5ghz,,,ring,5000,0,100,1,1,0,1":    "1000",
		"site-5ghz,,,clients,1,0,100,1,1,0,1":    "give at least 1",
		"site-5ghz,,,pair,2,0,,1,1,0,1":          "from 40 to",
		"site-5ghz,,,chain,2,0,100,2,1,0,1":      "single messages",
		"site-5ghz,,,all-to-all,2,0,100,1,2,0,1": "has no window",
		"site-5ghz,,,all-to-all,2,0,100,1,1,5,1": "does not pause",
		"site-5ghz,,,stream,2,0,100,1,1,0,1":     "time between the messages",
		"site-5ghz,,,pair,2,0,100,9000,9000,0,1": "lower window",
		"site-5ghz,,,pair,2,0,100,1,1,0,":        "operations per second",
		"private,60000,100,pair,2,0,100,1,1,0,1": "raise measure_ms",
		"site-5ghz,,,pair,2,0,1000000,100,1,0,1": "queue overflowed",
	} {
		rows, err := parseLine(line)
		if err == nil {
			_, err = Compare(t.Context(), rows, 1)
		}
		require.ErrorContains(t, err, "rows.csv:2: ", line)
		require.ErrorContains(t, err, want, line)
	}
	_, err := parseLine("")
	require.ErrorContains(t, err, "no rows")
}

func TestTargetsAllowOneOutlierInTwenty(t *testing.T) {
	for _, c := range []struct {
		a, b float64
		code int
	}{{120, 130, exit.OK}, {80, 70, exit.OK}, {121, 79, exit.Liveness}, {100, 131, exit.Liveness}, {100, 69, exit.Liveness}} {
		var report Report
		for _, v := range append(slices.Repeat([]float64{100}, 18), c.a, c.b) {
			report.add(&Row{Reference: 100}, v)
		}
		require.Equal(t, c.code, exit.Code(report.Err()), "%+v", c)
	}
}

func TestCompareStopsWhenCancelled(t *testing.T) {
	rows, err := Builtin()
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err = Compare(ctx, rows, 1)
	require.ErrorIs(t, err, context.Canceled)
}
