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

// sheet is one page of a table.
type sheet[R any] struct {
	Rows []R
	// Before and Next are the addresses of its neighbours, and Note says if the table leaves something out.
	Before, Next, Note string
}

// leaf returns the page of a table whose number stands in the address under a name. With rank the rows that have the highest one come first,
// among the first devicesRead keys; without it they come as they are.
func leaf[K, R any](x *scope, name string, keys []K, rank func(K) uint64, row func(K) R) (p sheet[R]) {
	if rank != nil {
		if len(keys) > devicesRead {
			p.Note = fmt.Sprintf("Only %s of %s were searched. Choose an account to see fewer.", grouped(devicesRead), grouped(uint64(len(keys))))
		}
		keys = ranked(keys[:min(len(keys), devicesRead)], rank)
	}
	number, _ := strconv.Atoi(x.query.Get(name))
	last := max(1, (len(keys)+rowsMost-1)/rowsMost)
	number = min(max(number, 1), last)
	for _, k := range keys[(number-1)*rowsMost : min(len(keys), number*rowsMost)] {
		p.Rows = append(p.Rows, row(k))
	}
	address := func(n int) string {
		if n < 1 || n > last {
			return ""
		}
		q := maps.Clone(x.query)
		q.Set(name, strconv.Itoa(n))
		return x.Path + "?" + q.Encode()
	}
	p.Before, p.Next = address(number-1), address(number+1)
	return p
}

func ranked[K any](keys []K, rank func(K) uint64) []K {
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

// urgency ranks what goes on before what has ended: of the former the earliest time first, of the latter the latest.
func urgency(goesOn bool, time uint64) uint64 {
	if time = min(time, math.MaxInt64); goesOn {
		return math.MaxUint64 - time
	}
	return time
}
