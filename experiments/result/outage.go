// SPDX-License-Identifier: Apache-2.0

package result

import (
	"math"
	"slices"
)

// maxOutages bounds the list of a run; later ones are left out.
const maxOutages = 1024

// outages finds the times of a second or more in which requests waited and none was answered.
type outages struct {
	start, end int64
	last       int64 // latest answer in the window, or its start
	waits      int64 // earliest intended time of the requests that were given up since then
	over       bool  // a request was answered after the window
	longest    int64 // of all outages, including those that are too short for the list
	list       []Outage
	// gaps between answers, each shorter than its predecessors. A request that ends later may have waited during them.
	gaps []answerGap
}

type answerGap struct{ from, to int64 }

func newOutages(start, end int64) outages {
	return outages{start: start, end: end, last: start, waits: math.MaxInt64}
}

// add takes requests in the order in which they end. Clients without a request do not
// wait, so an outage begins no earlier than the request that ends it.
func (o *outages) add(intended, finished int64, censored bool) {
	switch {
	case censored:
		o.waits = min(o.waits, intended)
	case finished >= o.start && !o.over:
		o.until(max(o.last, min(intended, o.waits)), min(finished, o.end))
		o.noteGap(o.last, min(finished, o.end))
		o.last, o.over, o.waits = finished, finished >= o.end, math.MaxInt64
	}
	// The first answer after an outage is not always for the oldest request.
	for i := len(o.gaps) - 1; i >= 0 && o.gaps[i].to > intended; i-- {
		o.longest = max(o.longest, o.gaps[i].to-max(o.gaps[i].from, intended))
	}
}

// noteGap replaces earlier gaps that are no longer: an open request that waited during those also waited during this one.
func (o *outages) noteGap(from, to int64) {
	if to-from > o.longest {
		o.gaps = slices.DeleteFunc(o.gaps, func(g answerGap) bool { return g.to-g.from <= to-from })
		o.gaps = append(o.gaps, answerGap{from, to})
	}
}

func (o *outages) until(from, to int64) {
	o.longest = max(o.longest, to-from)
	if to-from >= Second && len(o.list) < maxOutages {
		o.list = append(o.list, Outage{FromS: Seconds(from), ToS: Seconds(to)})
	}
}

// finish returns the outages with the throughput between them; rows has a row per second.
func (o *outages) finish(rows []LoadRow) []Outage {
	if !o.over && o.waits < o.end {
		o.until(max(o.last, o.waits), o.end)
	}
	from := o.start
	for i := range o.list {
		x := &o.list[i]
		x.BeforeTPS = medianRate(rows, from, int64(x.FromS))
		if i > 0 {
			o.list[i-1].AfterTPS = x.BeforeTPS
		}
		from = int64(x.ToS)
	}
	if n := len(o.list); n > 0 {
		o.list[n-1].AfterTPS = medianRate(rows, from, o.end)
	}
	return o.list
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
