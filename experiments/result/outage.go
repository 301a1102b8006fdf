// SPDX-License-Identifier: Apache-2.0

package result

import (
	"math"
	"slices"
)

// maxOutages bounds the list of a run; later ones are left out.
const maxOutages = 1024

// outages finds the times in which requests waited and none was answered. The list and the longest outage both come
// from the gaps between answers.
type outages struct {
	start, end int64
	last       int64 // latest answer, within the bounds of the window
	waits      int64 // earliest intended time of the requests that ended since then
	longest    int64 // of all outages, including those that are too short for the list
	// gaps has the gaps of a second or more, and the shorter ones that may still hold the longest outage.
	gaps []answerGap
}

// answerGap is the time between two answers. Requests waited from outageFrom until its end.
type answerGap struct{ from, outageFrom, to int64 }

func newOutages(start, end int64) outages {
	return outages{start: start, end: end, last: start, waits: math.MaxInt64}
}

// add takes requests in the order in which they end. A request that was given up waits until the next answer.
func (o *outages) add(intended, finished int64, censored bool) {
	o.waits = min(o.waits, intended)
	if censored {
		o.extend(intended)
	} else {
		o.closeGap(min(finished, o.end))
	}
}

// closeGap ends the current gap. That replaces earlier short gaps that are no longer, because an open request that
// waited during those also waited during this one.
func (o *outages) closeGap(to int64) {
	if length := to - o.last; length > o.longest || length >= Second {
		n := len(o.gaps)
		for n > 0 && o.gaps[n-1].to-o.gaps[n-1].from < min(length+1, Second) {
			n--
		}
		o.gaps = append(o.gaps[:n], answerGap{o.last, to, to})
	}
	o.extend(o.waits)
	o.last, o.waits = max(o.last, to), math.MaxInt64
}

// extend records that a request has waited since a time. The first answer after an outage is not always for the oldest
// request, so an outage can grow after its end.
func (o *outages) extend(since int64) {
	for i := len(o.gaps) - 1; i >= 0 && o.gaps[i].to > since; i-- {
		g := &o.gaps[i]
		g.outageFrom = min(g.outageFrom, max(g.from, since))
		o.longest = max(o.longest, g.to-g.outageFrom)
	}
}

// finish returns the outages of a second or more with the throughput between them; rows has a row per second.
func (o *outages) finish(rows []LoadRow) (list []Outage) {
	o.closeGap(o.end)
	for _, g := range o.gaps {
		if g.to-g.outageFrom >= Second && len(list) < maxOutages {
			list = append(list, Outage{FromS: Seconds(g.outageFrom), ToS: Seconds(g.to)})
		}
	}
	from := o.start
	for i := range list {
		x := &list[i]
		x.BeforeTPS = medianRate(rows, from, int64(x.FromS))
		if i > 0 {
			list[i-1].AfterTPS = x.BeforeTPS
		}
		from = int64(x.ToS)
	}
	if n := len(list); n > 0 {
		list[n-1].AfterTPS = medianRate(rows, from, o.end)
	}
	return list
}

// Length returns the duration of the outage.
func (o Outage) Length() Millis { return Millis(o.ToS - o.FromS) }

// OutagesIncomplete reports whether Outages lacks the longest outage, or more than 5 % of it. Releases recorded such
// lists if the first answer after an outage was for a recent request. LongestOutageMS is correct in these results.
func (r *Result) OutagesIncomplete() bool {
	return int64(r.LongestOutageMS) >= Second && len(r.Outages) < maxOutages &&
		!slices.ContainsFunc(r.Outages, func(o Outage) bool { return 20*o.Length() >= 19*r.LongestOutageMS })
}

// medianRate is the median of the requests answered in the whole seconds of [from, to), None if
// there is no such second.
func medianRate(rows []LoadRow, from, to int64) Fixed {
	first, last := (from+Second-1)/Second, min(to/Second, int64(len(rows)))
	if first >= last {
		return None
	}
	counts := make([]int64, 0, last-first)
	for _, r := range rows[first:last] {
		counts = append(counts, r.Committed)
	}
	slices.Sort(counts)
	return FixedRatio(counts[(len(counts)-1)/2]+counts[len(counts)/2], 2)
}
