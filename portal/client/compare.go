// SPDX-License-Identifier: Apache-2.0

package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/edgebft/edgebft/internal/base/ctxtime"
)

// Difference is a record that two portals disagree about.
type Difference struct {
	// Kind and ID identify the record, for example "device" and the device ID.
	Kind string `json:"kind"`
	ID   string `json:"id"`
	// First and Second are the records, in JSON. A field is nil if its portal does not list the record.
	First  json.RawMessage `json:"first"`
	Second json.RawMessage `json:"second"`
}

// Lists holds the names of the record lists that Compare accepts. A name may be followed by filters:
// "devices?class=1&maxPrice=500".
var Lists = []string{"devices", "models", "services", "auctions"}

// ErrNoList is returned by Compare for a name that is not in Lists.
var ErrNoList = errors.New("unknown list")

const (
	// comparisonRounds is the number of consecutive comparisons in which a record must differ to be reported. A record
	// that keeps changing while the lists are read is never reported.
	comparisonRounds = 3
	// maxCompareLag is how long one portal may lag behind the other.
	maxCompareLag = 10 * time.Second
	// maxPageItems is the maximum number of records per page. pageTimeout bounds the request for one page.
	maxPageItems = 500
	pageTimeout  = time.Minute
	// maxNewRecords is the number of records that may be created while a list is read.
	maxNewRecords = 10_000
)

// Compare fetches a list from two portals and returns the records that are missing or differ. Lists have no proofs, so
// this is the only way to check them. The portals need not be idle. Compare returns an error if one portal keeps
// lagging behind the other.
func Compare(ctx context.Context, first, second *Client, list string) ([]Difference, error) {
	name, _, _ := strings.Cut(list, "?")
	if !slices.Contains(Lists, name) {
		return nil, fmt.Errorf("%w: %q is not one of %s", ErrNoList, name, strings.Join(Lists, ", "))
	}
	if err := checkSameMarketplace(ctx, first, second); err != nil {
		return nil, err
	}
	var found []Difference
	for round := range comparisonRounds {
		now, err := compareOnce(ctx, first, second, list)
		if err != nil {
			return nil, err
		}
		if round > 0 {
			now = slices.DeleteFunc(now, func(d Difference) bool {
				return !slices.ContainsFunc(found, func(x Difference) bool { return x.ID == d.ID })
			})
		}
		if found = now; len(found) == 0 {
			break
		}
	}
	return found, nil
}

func checkSameMarketplace(ctx context.Context, first, second *Client) error {
	a, err := first.Status(ctx)
	if err != nil {
		return err
	}
	b, err := second.Status(ctx)
	if err != nil {
		return err
	}
	if a.Chain != b.Chain || a.Genesis != b.Genesis {
		return fmt.Errorf("the portals serve different marketplaces: %s has chain %d with genesis %s, and %s has chain %d with genesis %s",
			first.URL(), a.Chain, a.Genesis, second.URL(), b.Chain, b.Genesis)
	}
	return nil
}

// compareOnce reads the list from the first portal, then from the second, then from the first again. A record that is
// unchanged in both reads of the first portal must be the same at the second.
//
// A faulty portal could return invented records forever. The length of each portal's list is therefore limited by the
// record count that the other portal reports.
func compareOnce(ctx context.Context, first, second *Client, list string) (found []Difference, err error) {
	firstCount, err := first.countRecords(ctx, list)
	if err != nil {
		return nil, err
	}
	secondCount, err := second.countRecords(ctx, list)
	if err != nil {
		return nil, err
	}
	before, err := first.fetchList(ctx, list, 0, secondCount)
	if err != nil {
		return nil, err
	}
	between, err := second.fetchList(ctx, list, before.lastPageHeight, firstCount)
	if err != nil {
		return nil, err
	}
	after, err := first.fetchList(ctx, list, between.lastPageHeight, secondCount)
	if err != nil {
		return nil, err
	}
	kind := kindOf(list)
	ids := maps.Clone(between.items)
	maps.Copy(ids, before.items)
	for _, id := range slices.Sorted(maps.Keys(ids)) {
		a, b := before.items[id], between.items[id]
		if !bytes.Equal(a, b) && bytes.Equal(a, after.items[id]) {
			found = append(found, Difference{kind, id, a, b})
		}
	}
	return found, nil
}

// kindOf returns the kind of record in a list, which is also the name of the record's ID field.
func kindOf(list string) string {
	name, _, _ := strings.Cut(list, "?")
	return strings.TrimSuffix(name, "s")
}

// listing holds the records from all pages of a list.
type listing struct {
	items map[string]json.RawMessage // by id
	// lastPageHeight is the ledger height that the last page reflects.
	lastPageHeight uint64
}

// countRecords fetches the number of records in the unfiltered list.
func (c *Client) countRecords(ctx context.Context, list string) (uint64, error) {
	var totals struct {
		Devices, Models, Services, Auctions uint64 `json:",string"`
	}
	err := c.Get(ctx, "/v1/totals", &totals)
	return map[string]uint64{"device": totals.Devices, "model": totals.Models, "service": totals.Services, "auction": totals.Auctions}[kindOf(list)], err
}

// fetchList reads all pages of a list. It waits until the portal has reached the given ledger height (the parameter
// "applied"). otherCount is the number of records that the other portal reports, and limits how many records are
// accepted.
func (c *Client) fetchList(ctx context.Context, list string, applied, otherCount uint64) (l listing, err error) {
	until := time.Now().Add(maxCompareLag)
	path := fmt.Sprintf("/v1/%s?limit=%d", list, maxPageItems)
	if strings.Contains(list, "?") {
		path = fmt.Sprintf("/v1/%s&limit=%d", list, maxPageItems)
	}
	l.items = make(map[string]json.RawMessage)
	maxRecords := otherCount + maxNewRecords
	for pages, last, next := uint64(0), "", ""; ; {
		page, err := c.fetchPage(ctx, path+next)
		if err != nil {
			return l, err
		}
		if page.Applied < applied {
			if time.Now().After(until) {
				return l, fmt.Errorf("%s is lagging: it has applied %d operations, the other portal %d", c.URL(), page.Applied, applied)
			}
			if err := ctxtime.Sleep(ctx, retryInterval/10); err != nil {
				return l, err
			}
			continue
		}
		for _, item := range page.Items {
			var fields map[string]json.RawMessage
			var id string
			if err := errors.Join(json.Unmarshal(item, &fields), json.Unmarshal(fields[kindOf(list)], &id)); err != nil {
				return l, fmt.Errorf("%s returned no id for %s: %w", c.URL(), item, err)
			}
			if id <= last {
				return l, fmt.Errorf("%s returned an unsorted list: %s comes after %s", c.URL(), id, last)
			}
			last = id
			// re-encoding sorts the fields, so that records are comparable
			if l.items[id], err = json.Marshal(fields); err != nil {
				return l, err
			}
		}
		l.lastPageHeight = page.Applied
		if page.Next == "" {
			return l, nil
		}
		// Limit the number of pages as well as records. A correct portal stays within the limit, because it scans at least
		// a full page of records for every page except the last.
		if pages++; uint64(len(l.items)) > maxRecords || pages > maxRecords/maxPageItems+1 {
			return l, fmt.Errorf("%s returned too many %s, of which the other portal has %d: one of the portals is faulty", c.URL(), list, otherCount)
		}
		if page.Next < last || next == "&after="+page.Next {
			return l, fmt.Errorf("%s returned pages out of order: %s comes after %s", c.URL(), page.Next, last)
		}
		last, next = page.Next, "&after="+page.Next
	}
}

// page is a part of a list.
type page struct {
	Items   []json.RawMessage
	Next    string
	Applied uint64 `json:",string"`
}

func (c *Client) fetchPage(ctx context.Context, path string) (p page, err error) {
	ctx, cancel := context.WithTimeout(ctx, pageTimeout)
	defer cancel()
	if err = c.Get(ctx, path, &p); err == nil && len(p.Items) > maxPageItems {
		err = fmt.Errorf("%s returned %d records; the requested limit was %d", c.URL(), len(p.Items), maxPageItems)
	}
	return p, err
}

// String formats the difference on one line, with the fields that differ.
func (d Difference) String() string {
	switch {
	case d.First == nil:
		return fmt.Sprintf("%s %s is missing from the first portal", d.Kind, d.ID)
	case d.Second == nil:
		return fmt.Sprintf("%s %s is missing from the second portal", d.Kind, d.ID)
	}
	var first, second map[string]json.RawMessage
	if errors.Join(json.Unmarshal(d.First, &first), json.Unmarshal(d.Second, &second)) != nil {
		return fmt.Sprintf("%s %s differs", d.Kind, d.ID)
	}
	names := maps.Clone(first)
	maps.Copy(names, second)
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(names)) {
		if !bytes.Equal(first[name], second[name]) {
			parts = append(parts, fmt.Sprintf("%s is %s and %s", name, first[name], second[name]))
		}
	}
	return fmt.Sprintf("%s %s differs: %s", d.Kind, d.ID, strings.Join(parts, "; "))
}
