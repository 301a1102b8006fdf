// SPDX-License-Identifier: Apache-2.0

package replay

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestParseTimestamps(t *testing.T) {
	for name, text := range map[string]string{
		"date +%s.%N":  "1740837909.250000000\n1740837910.750000000\n",
		"milliseconds": "1740837909250\r\n1740837910750\r\n",
		"numpy":        "1.740837909250000000e+09\n1.740837910750000000e+09\n",
		"any header":   "Zeit\n1740837909250000\n1740837910750000\n",
		"InfluxDB":     "name,time,value\nm,1740837909250000000,1\nm,1740837910750000000,2\n",
		"RFC 3339":     "2025-03-01T14:05:09.25Z\n2025-03-01T15:05:10.75+01:00\n",
		"pandas":       ",timestamp,device\n0,2025-03-01 23:59:59.000,a\n1,2025-03-02 00:00:00.500,b\n",
		"newest first": "id,created_at\n2,2025-03-01 14:05:10.5+00\n1,2025-03-01 14:05:09+00\n",
		"Go":           "2025-03-01 14:05:09 +0000 UTC\n2025-03-01 14:05:10.5 +0000 UTC\n",
		"spreadsheet":  "\ufeffSite 4\nSensor;Time (s)\na;10\nb;11,5\n",
		"Unix in t_ms": "t_ms\n1740837909250\n1740837910750\n",
	} {
		x, err := Parse("a.csv", []byte(text))
		require.NoError(t, err, name)
		require.Len(t, x.Events, 2, name)
		require.Zero(t, x.Events[0].At, name)
		require.Equal(t, 1500*time.Millisecond, x.Events[1].At, name)
	}
}

func TestParseRefusesAmbiguousTimestamps(t *testing.T) {
	for text, want := range map[string]string{
		"0\n12.5\n": "name the unit in the header",
		"time\n03/01/2025 14:05:09\n03/02/2025 14:05:09\n": `a.csv:3: the date "03/02/2025" is ambiguous`,
		"2025-03-01 14:05:09\n2025-03-01 14:05:10Z\n":      "all rows or none must state a time zone",
		"2025-03-01 14:05:09\n1740837910\n":                "as in the first row",
		"1740837909250\n1740837910\n":                      "a.csv:1: the time is more than ten years after the time in line 2",
		"1740837909,5\n":                                   "a table whose header has t_ms or timestamp",
		"created_at,received_at\n1,2\n":                    "rename all but one",
	} {
		_, err := Parse("a.csv", []byte(text))
		require.ErrorContains(t, err, want, "%q", text)
	}
}
