// SPDX-License-Identifier: Apache-2.0

package result

import (
	"encoding/json"
	"math"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// A missing value is distinct from 0 as a float, as text and in JSON.
func TestNoneIsNeverRenderedAsZero(t *testing.T) {
	for _, v := range []interface {
		Float() float64
		String() string
	}{Fixed(None), Millis(None), Seconds(None), Dollars(None), FixedRatio(5, 0)} {
		require.True(t, math.IsNaN(v.Float()))
		require.Equal(t, "-", v.String())
		b, err := json.Marshal(v)
		require.NoError(t, err)
		require.Equal(t, "null", string(b))
	}
	var m Millis
	require.NoError(t, json.Unmarshal([]byte("null"), &m))
	require.EqualValues(t, int64(None), m)
}

// unansweredRun returns the result of a run that answered no request in the window.
func unansweredRun(t *testing.T) (*Result, *Load) {
	rec := newTestRecorder(t, "get")
	// sent in the warm-up, answered after the window
	rec.Add(newSample(0, 100*time.Millisecond, 5*time.Second, protocols.Done))
	l := rec.Finish()
	r := fullResult()
	r.Committed = 0
	r.SetLoad(l)
	return r, l
}

func TestRunWithoutAnswersHasNoLatencyOrCost(t *testing.T) {
	r, l := unansweredRun(t)
	require.EqualValues(t, int64(None), r.LatencyMS.P50)
	require.EqualValues(t, int64(None), r.Validity.GeneratorLagP99MS)
	b, err := r.Encode()
	require.NoError(t, err)
	for _, key := range []string{"mean", "p50", "p95", "p99", "p999", "max", "msgs_per_req", "bytes_per_req", "mac_ops_bottleneck_per_req", "sign_per_req", "verify_per_req", "cpu_ms_per_req", "generator_lag_p99_ms"} {
		require.Regexp(t, `"`+key+`": null`, string(b))
	}
	// Earlier versions wrote 0 for missing values. Decode converts these to None.
	old := regexp.MustCompile(`("(?:mean|p50|p95|p99|p999|max|msgs_per_req)": )null`).ReplaceAllString(string(b), "${1}0")
	require.NotEqual(t, old, string(b))
	back, err := Decode([]byte(old))
	require.NoError(t, err)
	again, err := back.Encode()
	require.NoError(t, err)
	require.Equal(t, string(b), string(again))

	// The per-second table has empty latency fields for seconds in which no request ended.
	table, err := EncodeLoad(l.Rows)
	require.NoError(t, err)
	rows, err := DecodeLoad(table)
	require.NoError(t, err)
	require.Equal(t, l.Rows, rows)
	require.NotZero(t, rows[5].P50)
	empty := 0
	require.NoError(t, decodeTable("load", table, loadHeader, len(loadHeader), func(c *fieldReader) {
		if c.fields[7] == "" && c.fields[8] == "" && c.fields[9] == "" {
			empty++
		}
		c.nextField = len(c.fields)
	}))
	require.Equal(t, len(rows)-2, empty, "only one second has latencies: in the class row and the total row")
}

// The throughput before an outage that begins with the window is unknown.
func TestOutageAtWindowStartHasNoPriorThroughput(t *testing.T) {
	rec := newTestRecorder(t, "get")
	rec.Add(newSample(0, time.Second, 1500*time.Millisecond, protocols.Done))
	out := rec.Finish().Outages
	require.Len(t, out, 1)
	require.EqualValues(t, int64(None), out[0].BeforeTPS)
	require.EqualValues(t, int64(None), out[0].AfterTPS)
}
