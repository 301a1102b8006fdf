// SPDX-License-Identifier: Apache-2.0

package result

import (
	"math"
	"slices"
)

// maxOutages limits the outages that a result lists; later outages are omitted.
const maxOutages = 1024

// outageTracker finds the intervals in which requests were waiting and none was answered. It derives both the list of
// outages and the longest outage from the gaps between answers.
type outageTracker struct {
	start, end    int64
	lastAnswerAt  int64 // time of the latest answer, clamped to the window
	waitingSince  int64 // earliest intended send time of the requests that ended after lastAnswerAt
	longestOutage int64 // length of the longest outage, even if it is too short to be listed
	// gaps holds the intervals between answers that last a second or more. It also holds shorter intervals that may still
	// contain the longest outage.
	gaps []answerGap
}

// answerGap is the interval between two consecutive answers. Requests were waiting from outageFrom until the end of the
// interval.
type answerGap struct{ from, outageFrom, to int64 }

func newOutageTracker(start, end int64) outageTracker {
	return outageTracker{start: start, end: end, lastAnswerAt: start, waitingSince: math.MaxInt64}
}

// add records a request. Requests must be added in the order in which they end. A request that failed or timed out
// counts as waiting until the next answer.
func (o *outageTracker) add(intended, finished int64, censored bool) {
	o.waitingSince = min(o.waitingSince, intended)
	if censored {
		o.extendOutages(intended)
	} else {
		o.closeGap(min(finished, o.end))
	}
}

// closeGap ends the current gap. It discards the preceding sub-second gaps that are no longer than the current gap. A
// request that is still pending and waited during those gaps also waited during the current gap, so those gaps cannot
// hold the longest outage.
func (o *outageTracker) closeGap(to int64) {
	if length := to - o.lastAnswerAt; length > o.longestOutage || length >= Second {
		n := len(o.gaps)
		for n > 0 && o.gaps[n-1].to-o.gaps[n-1].from < min(length+1, Second) {
			n--
		}
		o.gaps = append(o.gaps[:n], answerGap{o.lastAnswerAt, to, to})
	}
	o.extendOutages(o.waitingSince)
	o.lastAnswerAt, o.waitingSince = max(o.lastAnswerAt, to), math.MaxInt64
}

// extendOutages records that a request has been waiting since the given time, which can move the start of recorded
// outages back. This is needed because the first answer after an outage is not always for the oldest request.
func (o *outageTracker) extendOutages(since int64) {
	for i := len(o.gaps) - 1; i >= 0 && o.gaps[i].to > since; i-- {
		g := &o.gaps[i]
		g.outageFrom = min(g.outageFrom, max(g.from, since))
		o.longestOutage = max(o.longestOutage, g.to-g.outageFrom)
	}
}

// finish returns the outages of a second or more, each with the throughput before and after it. The parameter rows has
// one row per second.
func (o *outageTracker) finish(rows []LoadRow) (list []Outage) {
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

// OutagesIncomplete reports whether the longest outage is missing from Outages, or is listed with a length that is more
// than 5 % too short. Earlier releases recorded such lists if the first answer after an outage was for a recent
// request. LongestOutageMS is correct even in such results.
func (r *Result) OutagesIncomplete() bool {
	return int64(r.LongestOutageMS) >= Second && len(r.Outages) < maxOutages &&
		!slices.ContainsFunc(r.Outages, func(o Outage) bool { return 20*o.Length() >= 19*r.LongestOutageMS })
}

// medianRate returns the median number of answers per second over the whole seconds in [from, to), or None if the range
// contains no whole second.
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
