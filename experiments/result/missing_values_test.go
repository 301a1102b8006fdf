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

// What there is no number of is not 0, in no form.
func TestNoneIsNoNumber(t *testing.T) {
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

// nobody is the result of a run that answered no request in the window.
func nobody(t *testing.T) (*Result, *Load) {
	rec := recorder(t, "get")
	rec.Add(sample(0, 100*time.Millisecond, 5*time.Second, protocols.Done)) // since the warm-up
	l := rec.Finish()
	r := full()
	r.Committed = 0
	r.SetLoad(l)
	return r, l
}

func TestARunThatAnswersNobodyHasNoLatencyAndNoCost(t *testing.T) {
	r, l := nobody(t)
	require.EqualValues(t, int64(None), r.LatencyMS.P50)
	require.EqualValues(t, int64(None), r.Validity.GeneratorLagP99MS)
	b, err := r.Encode()
	require.NoError(t, err)
	for _, key := range []string{"mean", "p50", "p95", "p99", "p999", "max", "msgs_per_req", "bytes_per_req", "mac_ops_bottleneck_per_req", "sign_per_req", "verify_per_req", "cpu_ms_per_req", "generator_lag_p99_ms"} {
		require.Regexp(t, `"`+key+`": null`, string(b))
	}
	// What earlier versions wrote is read as it was meant.
	old := regexp.MustCompile(`("(?:mean|p50|p95|p99|p999|max|msgs_per_req)": )null`).ReplaceAllString(string(b), "${1}0")
	require.NotEqual(t, old, string(b))
	back, err := Decode([]byte(old))
	require.NoError(t, err)
	again, err := back.Encode()
	require.NoError(t, err)
	require.Equal(t, string(b), string(again))

	// The table by second has empty cells where nothing ended.
	table, err := EncodeLoad(l.Rows)
	require.NoError(t, err)
	rows, err := DecodeLoad(table)
	require.NoError(t, err)
	require.Equal(t, l.Rows, rows)
	require.NotZero(t, rows[5].P50)
	empty := 0
	require.NoError(t, decodeTable("load", table, loadHeader, len(loadHeader), func(c *cells) {
		if c.rec[7] == "" && c.rec[8] == "" && c.rec[9] == "" {
			empty++
		}
		c.at = len(c.rec)
	}))
	require.Equal(t, len(rows)-2, empty, "one second of one class, and of all")
}

// The throughput before an outage that begins with the window is unknown.
func TestAnOutageFromTheStartHasNothingBefore(t *testing.T) {
	rec := recorder(t, "get")
	rec.Add(sample(0, time.Second, 1500*time.Millisecond, protocols.Done))
	out := rec.Finish().Outages
	require.Len(t, out, 1)
	require.EqualValues(t, int64(None), out[0].BeforeTPS)
	require.EqualValues(t, int64(None), out[0].AfterTPS)
}
