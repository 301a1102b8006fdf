// SPDX-License-Identifier: Apache-2.0

package result

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// outagesOf returns the outages in a window from 1 s to 20 s. Each request is a pair {intended send time, end time} in
// ms. A negative end time marks a timeout.
func outagesOf(t *testing.T, requests ...[2]int) []Outage {
	r, err := NewRecorder(RecorderConfig{Start: time.Second, End: 20 * time.Second, Timeout: 3 * time.Second})
	require.NoError(t, err)
	for _, x := range requests {
		s := protocols.Sample{Outcome: protocols.Done, Intended: protocols.Time(x[0]) * 1e6, Finished: protocols.Time(x[1]) * 1e6}
		if x[1] < 0 {
			s.Outcome, s.Finished = protocols.TimedOut, -s.Finished
		}
		r.Add(s)
	}
	return r.Finish().Outages
}

// steadyRequests returns back-to-back requests of one client. The first two parameters give the interval in seconds,
// and the third is the latency of each request in ms.
func steadyRequests(from, to, each int) (out [][2]int) {
	for at := from * 1000; at < to*1000; at += each {
		out = append(out, [2]int{at, at + each})
	}
	return out
}

func TestOutages(t *testing.T) {
	join := func(parts ...[][2]int) (all [][2]int) {
		for _, p := range parts {
			all = append(all, p...)
		}
		return all
	}
	out := func(from, to float64) Outage { return Outage{FromS: Seconds(from * 1e9), ToS: Seconds(to * 1e9)} }
	withoutRates := func(l []Outage) []Outage {
		for i := range l {
			l[i].BeforeTPS, l[i].AfterTPS = 0, 0
		}
		return l
	}
	for name, x := range map[string]struct {
		requests [][2]int
		want     []Outage
	}{
		"none":                        {steadyRequests(0, 21, 250), nil},
		"idle clients":                {join(steadyRequests(0, 5, 250), steadyRequests(9, 21, 250)), nil},
		"a request waits":             {join(steadyRequests(0, 5, 250), [][2]int{{5000, 9000}}, steadyRequests(9, 21, 250)), []Outage{out(5, 9)}},
		"others are answered":         {join(steadyRequests(0, 5, 250), steadyRequests(5, 9, 250), [][2]int{{5000, 9000}}, steadyRequests(9, 21, 250)), nil},
		"less than a second":          {join(steadyRequests(0, 5, 250), [][2]int{{5000, 5999}}, steadyRequests(6, 21, 250)), nil},
		"timeout, then a new request": {join(steadyRequests(0, 5, 250), [][2]int{{5000, -8000}, {8000, 9000}}, steadyRequests(9, 21, 250)), []Outage{out(5, 9)}},
		"it ends after the window":    {join(steadyRequests(0, 15, 250), [][2]int{{15000, 23000}}), []Outage{out(15, 20)}},
		"it does not end":             {join(steadyRequests(0, 15, 250), [][2]int{{15000, -18000}, {18000, -21000}}), []Outage{out(15, 20)}},
		"before the window":           {join([][2]int{{0, 3000}}, steadyRequests(3, 21, 250)), []Outage{out(1, 3)}},
	} {
		require.Equal(t, x.want, withoutRates(outagesOf(t, x.requests...)), name)
	}
}

// The throughput around an outage is the median over seconds, so the ramp-up does not affect it.
func TestThroughputAroundOutages(t *testing.T) {
	var all [][2]int
	all = append(all, steadyRequests(0, 5, 250)...)
	all = append(all, [2]int{5000, 7500})
	all = append(all, steadyRequests(8, 12, 500)...)
	all = append(all, [2]int{12000, 14000})
	all = append(all, steadyRequests(14, 21, 100)...)
	require.Equal(t, []Outage{
		{FromS: 5e9, ToS: 75e8, BeforeTPS: 4e6, AfterTPS: 2e6},
		{FromS: 12e9, ToS: 14e9, BeforeTPS: 2e6, AfterTPS: 10e6},
	}, outagesOf(t, all...))
}

func TestLongestOutageIncludesShortOnesAndIgnoresIdleTime(t *testing.T) {
	rec, err := NewRecorder(RecorderConfig{End: 20 * time.Second, Timeout: 3 * time.Second})
	require.NoError(t, err)
	for _, ms := range [][2]protocols.Time{{0, 100}, {50, 400}, {9000, 9200}} {
		rec.Add(protocols.Sample{Outcome: protocols.Done, Intended: ms[0] * 1e6, Finished: ms[1] * 1e6})
	}
	r := Result{DurationS: Seconds(20 * time.Second)}
	r.SetLoad(rec.Finish())
	require.Empty(t, r.Outages)
	require.Equal(t, Millis(300*time.Millisecond), r.LongestOutageMS)
}

func TestLongestOutageBeginsWithTheOldestWaitingRequest(t *testing.T) {
	for _, timedOut := range []bool{false, true} {
		o := newOutageTracker(0, 1000)
		o.add(500, 501, false) // after a long idle time
		o.add(695, 700, false)
		o.add(705, 710, false)
		o.add(600, 720, timedOut)
		require.EqualValues(t, 100, o.longestOutage)
	}
}

func TestTruncatedTimelineIsLabelled(t *testing.T) {
	rec, err := NewRecorder(RecorderConfig{End: 72 * time.Hour, Timeout: time.Second})
	require.NoError(t, err)
	for hour := range 72 {
		at := protocols.Time(time.Duration(hour) * time.Hour)
		rec.Add(protocols.Sample{Outcome: protocols.Done, Intended: at, Finished: at + 1})
	}
	l, r := rec.Finish(), Result{DurationS: Seconds(72 * time.Hour)}
	r.SetLoad(l)
	require.EqualValues(t, 72, r.Committed)
	require.EqualValues(t, 35, l.Rows[len(l.Rows)-1].Committed)
	require.Equal(t, []string{"second 131071 of the timeline also counts all later requests"}, r.Labels)
}
