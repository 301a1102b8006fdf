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
)

// Difference is a record that two portals disagree about.
type Difference struct {
	// Kind and ID identify the record, for example "device" and the device ID.
	Kind string `json:"kind"`
	ID   string `json:"id"`
	// First and Second are the records, in JSON. One is nil if that portal leaves it out.
	First  json.RawMessage `json:"first"`
	Second json.RawMessage `json:"second"`
}

// Lists names the lists that Compare accepts. A name may be followed by filters: "devices?class=1&maxPrice=500".
var Lists = []string{"devices", "models", "services", "auctions"}

// ErrNoList is returned by Compare for a name that is not in Lists.
var ErrNoList = errors.New("there is no such list to compare")

const (
	// rounds is how often a difference has to show before it is believed. What changes at every look is none.
	rounds = 3
	// lag is how much later one portal may know what the other one knows.
	lag = 10 * time.Second
	// pageItems is how many records a page has at most, and pagePatience how long it may take.
	pageItems    = 500
	pagePatience = time.Minute
	// news is how many records may come into being while a list is read.
	news = 10_000
)

// Compare fetches a list from two portals and returns the records that are missing or differ. Lists have no proofs, so
// this is the only way to check them. The portals need not be idle. Compare returns an error if one portal keeps
// lagging behind the other.
func Compare(ctx context.Context, first, second *Client, list string) ([]Difference, error) {
	name, _, _ := strings.Cut(list, "?")
	if !slices.Contains(Lists, name) {
		return nil, fmt.Errorf("%w: %q is not one of %s", ErrNoList, name, strings.Join(Lists, ", "))
	}
	if err := sameMarket(ctx, first, second); err != nil {
		return nil, err
	}
	var found []Difference
	for round := range rounds {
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

func sameMarket(ctx context.Context, first, second *Client) error {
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

// compareOnce reads the list from the first portal, then from the second, then from the first again. What the first one shows both times is
// what the second one has to show in between.
// Each portal says how long the list of the other one can be: one that invents records would go on for ever.
func compareOnce(ctx context.Context, first, second *Client, list string) (found []Difference, err error) {
	ofFirst, err := first.count(ctx, list)
	if err != nil {
		return nil, err
	}
	ofSecond, err := second.count(ctx, list)
	if err != nil {
		return nil, err
	}
	before, err := first.list(ctx, list, 0, ofSecond)
	if err != nil {
		return nil, err
	}
	between, err := second.list(ctx, list, before.newest, ofFirst)
	if err != nil {
		return nil, err
	}
	after, err := first.list(ctx, list, between.newest, ofSecond)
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

// kindOf is what a list is of, which is also the name of the field with the id.
func kindOf(list string) string {
	name, _, _ := strings.Cut(list, "?")
	return strings.TrimSuffix(name, "s")
}

// listing is a whole list.
type listing struct {
	items map[string]json.RawMessage // by id
	// newest is how many transactions its last page takes into account.
	newest uint64
}

// count asks how many records a list has without filters.
func (c *Client) count(ctx context.Context, list string) (uint64, error) {
	var totals struct {
		Devices, Models, Services, Auctions uint64 `json:",string"`
	}
	err := c.Get(ctx, "/v1/totals", &totals)
	return map[string]uint64{"device": totals.Devices, "model": totals.Models, "service": totals.Services, "auction": totals.Auctions}[kindOf(list)], err
}

// list reads all pages, once they take a number of transactions into account. There are so many records, says the other portal.
func (c *Client) list(ctx context.Context, list string, applied, others uint64) (l listing, err error) {
	until := time.Now().Add(lag)
	path := fmt.Sprintf("/v1/%s?limit=%d", list, pageItems)
	if strings.Contains(list, "?") {
		path = fmt.Sprintf("/v1/%s&limit=%d", list, pageItems)
	}
	l.items = make(map[string]json.RawMessage)
	most := others + news
	for pages, last, next := uint64(0), "", ""; ; {
		page, err := c.page(ctx, path+next)
		if err != nil {
			return l, err
		}
		if page.Applied < applied {
			if time.Now().After(until) {
				return l, fmt.Errorf("%s is lagging: it has applied %d operations, the other portal %d", c.URL(), page.Applied, applied)
			}
			if err := pause(ctx, again/10); err != nil {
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
			if l.items[id], err = json.Marshal(fields); err != nil { // in the order of the names, whoever wrote it
				return l, err
			}
		}
		l.newest = page.Applied
		if page.Next == "" {
			return l, nil
		}
		// A page that is not full has looked at many more records than it could hold, or is the last one.
		if pages++; uint64(len(l.items)) > most || pages > most/pageItems+1 {
			return l, fmt.Errorf("%s returned too many %s, of which the other portal has %d: one of the portals is faulty", c.URL(), list, others)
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

func (c *Client) page(ctx context.Context, path string) (p page, err error) {
	ctx, cancel := context.WithTimeout(ctx, pagePatience)
	defer cancel()
	if err = c.Get(ctx, path, &p); err == nil && len(p.Items) > pageItems {
		err = fmt.Errorf("%s returned %d records; the requested limit was %d", c.URL(), len(p.Items), pageItems)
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
