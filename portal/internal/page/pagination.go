// SPDX-License-Identifier: Apache-2.0

package page

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
)

// tablePage is one page of a table.
type tablePage[R any] struct {
	Rows []R
	// Before and Next are the URLs of the adjacent pages. The field Note holds the message that is shown if the table is
	// incomplete.
	Before, Next, Note string
}

// paginate returns one page of a table. The argument "name" is the query parameter that selects the page. If rank is
// set, paginate considers only the first maxScannedRecords keys, and sorts them by descending rank. Otherwise it keeps
// the order of the keys.
func paginate[K, R any](x *sectorPageContext, name string, keys []K, rank func(K) uint64, row func(K) R) (p tablePage[R]) {
	if rank != nil {
		if len(keys) > maxScannedRecords {
			p.Note = fmt.Sprintf("Only %s of %s were searched. Choose an account to see fewer.", groupDigits(maxScannedRecords), groupDigits(uint64(len(keys))))
		}
		keys = sortedByRank(keys[:min(len(keys), maxScannedRecords)], rank)
	}
	number, _ := strconv.Atoi(x.query.Get(name))
	last := max(1, (len(keys)+maxRows-1)/maxRows)
	number = min(max(number, 1), last)
	for _, k := range keys[(number-1)*maxRows : min(len(keys), number*maxRows)] {
		p.Rows = append(p.Rows, row(k))
	}
	pageURL := func(n int) string {
		if n < 1 || n > last {
			return ""
		}
		q := maps.Clone(x.query)
		q.Set(name, strconv.Itoa(n))
		return x.Path + "?" + q.Encode()
	}
	p.Before, p.Next = pageURL(number-1), pageURL(number+1)
	return p
}

func sortedByRank[K any](keys []K, rank func(K) uint64) []K {
	type pair struct {
		rank uint64
		at   int
	}
	pairs := make([]pair, len(keys))
	for i, k := range keys {
		pairs[i] = pair{rank(k), i}
	}
	slices.SortFunc(pairs, func(a, b pair) int { return cmp.Or(cmp.Compare(b.rank, a.rank), cmp.Compare(a.at, b.at)) })
	sorted := make([]K, len(keys))
	for i, p := range pairs {
		sorted[i] = keys[p.at]
	}
	return sorted
}

// activeFirstRank returns a rank that puts active items first, by ascending time, and then ended items, by descending
// time.
func activeFirstRank(active bool, time uint64) uint64 {
	if time = min(time, math.MaxInt64); active {
		return math.MaxUint64 - time
	}
	return time
}
