// SPDX-License-Identifier: Apache-2.0

package api

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/internal/plain"
	"github.com/edgebft/edgebft/workloads/market"
)

// maxScannedRecords limits the records that one request scans.
const maxScannedRecords = 1 << 14

// page is one page of a list. Lists are sorted by ascending ID.
type page[T any] struct {
	Items   []T
	Next    string `json:"next,omitempty" doc:"Cursor to pass as after for the next page; absent on the last page. An empty page is not necessarily the last."`
	Applied uint64 `doc:"Number of applied operations that the response reflects."`
}

// Objects holds the pagination parameters for a list keyed by ID. Numbers does the same for a list keyed by number,
// such as accounts. Both are exported because huma ignores unexported types that are embedded in an input.
type Objects struct {
	Limit int    `query:"limit" minimum:"1" maximum:"500" default:"100" doc:"Maximum number of items per page."`
	After cursor `query:"after" doc:"Cursor: the next value of the previous page."`
}

type Numbers struct {
	Limit int    `query:"limit" minimum:"1" maximum:"500" default:"100" doc:"Maximum number of items per page."`
	After number `query:"after" doc:"Cursor: the next value of the previous page."`
}

// OfAccount and OfDevice hold the parameters of a request for a list that belongs to an account or to a device.
type OfAccount struct {
	Account number `path:"account"`
	Objects
}

type OfDevice struct {
	Device object `path:"device"`
	Objects
}

// matchesState reports whether a record's state matches a filter. An empty filter matches every state.
func matchesState[T ~uint8](filter string, state T) bool {
	return filter == "" || filter == plain.Name(state)
}

func compareID(a, b market.ID) int { return bytes.Compare(a[:], b[:]) }

// pageByID returns one page of the records with the given IDs, and skips the IDs for which the callback row returns
// false.
func pageByID[T any](v *ledger.View, ids []market.ID, p Objects, row func(id market.ID) (T, bool)) page[T] {
	x := page[T]{Applied: v.Version()}
	var next market.ID
	var more bool
	x.Items, next, more = paginate(ids, market.ID(p.After.ID), p.After.Given, p.Limit, compareID, row)
	if more {
		x.Next = hexOf(next[:])
	}
	return x
}

// candidateIDs returns the IDs that pageByID may scan for one page, plus the next ID if the set has more.
func candidateIDs(set ledger.IDSet, p Objects) []market.ID {
	return set.After(market.ID(p.After.ID), maxScannedRecords+1)
}

// pageByNumber is like [pageByID], but for numeric keys such as account numbers.
func pageByNumber[T any](v *ledger.View, accounts []uint64, p Numbers, row func(account uint64) (T, bool)) page[T] {
	x := page[T]{Applied: v.Version()}
	next, more := uint64(0), false
	x.Items, next, more = paginate(accounts, p.After.Value, p.After.Given, p.Limit, cmp.Compare[uint64], row)
	if more {
		x.Next = formatDecimal(next)
	}
	return x
}

func paginate[K, T any](keys []K, after K, hasCursor bool, limit int, compare func(a, b K) int, row func(K) (T, bool)) (items []T, next K, more bool) {
	if hasCursor {
		i, found := slices.BinarySearchFunc(keys, after, compare)
		if found {
			i++
		}
		keys = keys[i:]
	}
	for i, k := range keys {
		if len(items) == limit || i == maxScannedRecords {
			return items, keys[i-1], true
		}
		if item, ok := row(k); ok {
			items = append(items, item)
		}
	}
	return items, next, false
}
