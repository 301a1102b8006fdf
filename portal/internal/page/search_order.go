// SPDX-License-Identifier: Apache-2.0

package page

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

const (
	maxSearchTextRunes = 200
	// minIDPrefixLength is the minimum length of a search word that can match the start of a device ID. It prevents short
	// words, such as "bed" or "12", from matching hexadecimal IDs.
	minIDPrefixLength = 6
)

// Orders returns the sort orders from which the user can choose.
func (f *searchForm) Orders() []formOption {
	list := []formOption{
		{Text: "Sort by ID"},
		{Value: "name", Text: "Sort by name"},
		{Value: "hour", Text: "Lowest hourly price"},
		{Value: "bid", Text: "Lowest minimum bid"},
		{Value: "distance", Text: "Nearest first"},
	}
	for i := range list {
		list[i].Chosen = list[i].Value == f.Sort
	}
	return list
}

func (f *searchForm) checkOrder() error {
	switch n := utf8.RuneCountInString(f.Text); {
	case n > maxSearchTextRunes:
		return fmt.Errorf("the search text has %d characters; the maximum is %d", n, maxSearchTextRunes)
	case !slices.ContainsFunc(f.Orders(), func(o formOption) bool { return o.Chosen }):
		return fmt.Errorf("%q is not a valid order; use name, hour, bid or distance", f.Sort)
	case f.Sort == "distance" && f.Near == "":
		return errors.New("to sort by distance, enter a place under “Near”")
	}
	return nil
}

// deviceMatch is a device that passed the filters.
type deviceMatch struct {
	id              market.ID
	descriptionHash market.Hash
	owner           uint64
	caps            uint32
	class           uint16
	isForSale       bool
	// Matches are sorted by rank, then by their title in lower case. A device without a price has an infinite rank.
	rank  float64
	title string
}

func (f *searchForm) matchOf(v *ledger.View, id market.ID, d *market.Device) deviceMatch {
	m := deviceMatch{
		id: id, descriptionHash: d.TDHash, owner: d.Owner, caps: d.Caps, class: d.Class, isForSale: isForSale(d),
		rank: math.Inf(1),
	}
	switch {
	case f.Sort == "distance":
		m.rank = f.distanceKm(d)
	case f.Sort == "bid" && m.isForSale:
		m.rank = float64(reservePriceOf(v, d))
	case f.Sort == "hour" && !d.Revoked:
		if t, ok := cheapestTopic(v, id); ok {
			m.rank = float64(t.UnitPrice) / float64(t.UnitMS)
		}
	}
	return m
}

// narrowAndSort keeps the matches that contain every word of the search text. It may read descriptions from disk, so it
// runs without the ledger's lock.
func (s *server) narrowAndSort(f *searchForm, matches []deviceMatch) []deviceMatch {
	wanted := strings.Fields(strings.ToLower(f.Text))
	if len(wanted) == 0 && f.Sort == "" {
		return matches
	}
	kept := matches[:0]
	for _, m := range matches {
		m.title = strings.ToLower(s.title(&market.Device{TDHash: m.descriptionHash, Class: m.class}))
		if len(wanted) == 0 || s.matchesAllWords(&m, wanted) {
			kept = append(kept, m)
		}
	}
	if f.Sort != "" {
		slices.SortStableFunc(kept, func(a, b deviceMatch) int {
			return cmp.Or(cmp.Compare(a.rank, b.rank), strings.Compare(a.title, b.title))
		})
	}
	return kept
}

func (s *server) matchesAllWords(m *deviceMatch, wanted []string) bool {
	parts := append(s.capabilityNames(m.caps),
		m.title, s.className(m.class), s.namedAccount(m.owner).Name, s.sensorOf(m.descriptionHash).Quantity)
	text, id := strings.ToLower(strings.Join(parts, " ")), hex.EncodeToString(m.id[:])
	for _, word := range wanted {
		if !strings.Contains(text, word) && (len(word) < minIDPrefixLength || !strings.HasPrefix(id, word)) {
			return false
		}
	}
	return true
}
