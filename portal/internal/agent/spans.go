// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"slices"
	"sort"
)

// All lists of spans in this file are sorted in ascending order and have no overlaps.

func (s span) length() uint64 { return s[1] - min(s[0], s[1]) }

// firstSpanEndingFrom returns the index of the first span that ends at or after a time.
func firstSpanEndingFrom(list []span, at uint64) int {
	return sort.Search(len(list), func(i int) bool { return list[i][1] >= at })
}

// addSpan returns the union of a list and a span.
func addSpan(list []span, s span) []span {
	first := firstSpanEndingFrom(list, s[0])
	end := first
	for ; end < len(list) && list[end][0] <= s[1]; end++ {
		s = span{min(s[0], list[end][0]), max(s[1], list[end][1])}
	}
	return trimSpans(slices.Replace(list, first, end, s))
}

// overlapMS returns how many ms of the span s are covered by the spans in the list.
func overlapMS(list []span, s span) (ms uint64) {
	for i := firstSpanEndingFrom(list, s[0]); i < len(list) && list[i][0] < s[1]; i++ {
		ms += span{max(s[0], list[i][0]), min(s[1], list[i][1])}.length()
	}
	return ms
}

// rewindSpans corrects a list after the clock has stepped back. If the list extends beyond now+aheadMS, the spans that
// end at or after now are replaced by a single span that ends at now+aheadMS.
func rewindSpans(list []span, now, aheadMS uint64) []span {
	if len(list) == 0 || list[len(list)-1][1] <= now+aheadMS {
		return list
	}
	i := firstSpanEndingFrom(list, now)
	return append(list[:i], span{min(list[i][0], now), now + aheadMS})
}
