// SPDX-License-Identifier: Apache-2.0

package ratetrace

import (
	"testing"

	"github.com/stretchr/testify/require"
)

var traces = map[string][]Step{
	"1\n":                     {{1, 1500}},
	"0\r\n1\r\n1\r\n\r\n5":    {{1, 3000}, {3, 0}, {1, 3000}},
	"time_s,rate_mbit\n0,8\n": {{1000, 1e6}},
	"\ufeffTime (s);Throughput (Mbps)\n10;0,8\n10,5;0\n12;8\n": {{500, 50_000}, {1500, 0}, {1500, 1_500_000}},
	"Throughput (Mbps)\ntime_s,rate_mbit\n0,8\n":               {{1000, 1e6}},
	"time_ms,down_kbit,up_kbit\n0,99,12\n1,99,12\n":            {{1, 1}, {1, 2}},
	"seconds,bits_per_second\n1750000000,8e3\n1750000002,4e3":  {{2000, 2000}, {2000, 1000}},
}

func TestParseReadsBothFormats(t *testing.T) {
	for text, want := range traces {
		got, err := Parse("trace", []byte(text), "up")
		require.NoError(t, err, text)
		require.Equal(t, want, got, text)
	}
}

func TestParseNamesTheCause(t *testing.T) {
	for text, want := range map[string]string{
		"":                                  "not a rate trace",
		"0\n0\n":                            "at least 1kbit/s",
		"5\n3\n":                            "trace:2",
		"1.5\n2.5\n":                        "Mahimahi",
		"rate_mbit\n1\n2\n":                 "not a rate trace",
		"time_s,Rate (MBps)\n0,1\n":         "in bytes per second",
		"Mbps\ntime_s,speed\n0,1\n":         "not a rate trace",
		"s\nBits per second":                "a number is needed",
		"time,rate\n0,1\n":                  "with their units",
		"time_s,down_mbit\n0,1\n":           "up_mbit",
		"time_s,rate_mbit\n":                "at least 1kbit/s",
		"time_s,rate_mbit\n0,1\n0,2\n":      "at least 1 ms later",
		"time_s,rate_mbit\n0,1\n1,NaN\n":    "write 0 for an outage",
		"time_s,rate_mbit\n0,12000000\n":    "rate_mbit",
		"time_s,rate_mbit\n0,1\n9e9,9999\n": "at most 1000h",
	} {
		_, err := Parse("trace", []byte(text), "up")
		require.ErrorContains(t, err, want, text)
	}
}

func FuzzTracesSurviveEncoding(f *testing.F) {
	for text, steps := range traces {
		f.Add(text)
		f.Add(Encode(steps))
	}
	f.Fuzz(func(t *testing.T, text string) {
		steps, err := Decode(text)
		if err != nil {
			if steps, err = Parse("trace", []byte(text), "up"); err != nil {
				return
			}
		}
		decoded, err := Decode(Encode(steps))
		require.NoError(t, err)
		require.Equal(t, steps, decoded)
	})
}
