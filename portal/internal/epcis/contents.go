// SPDX-License-Identifier: Apache-2.0

package epcis

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/workloads/market"
)

// Packs reports whether the event adds items to its parcel.
func (e *Event) Packs() bool {
	return e.Anchor.EventType == market.AggregationEvent && e.Anchor.Action == market.ActionAdd
}

// TradeItem reports whether the event's subject is a serialised product (SGTIN) rather than a logistic unit.
func (e *Event) TradeItem() bool {
	return strings.HasPrefix(canonicalName(e.Parcel), digitalLinkPrefix+"01/")
}

// Lists reports whether root is the hash of the items that the event lists. The hash normally covers the items'
// canonical names. Earlier releases hashed the names as they were spelled, so Lists accepts that hash too.
func (e *Event) Lists(root market.Hash) bool {
	return root == e.Anchor.EpcRoot || root == sha256.Sum256([]byte(e.contents))
}

// canonicalItems returns the canonical names of the listed contents, sorted and without duplicates.
func (e *Event) canonicalItems() []string {
	if e.contents == "" {
		return nil
	}
	names := strings.Split(e.contents, "\n")
	for i, name := range names {
		names[i] = canonicalName(name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func countAndHash(sorted []string) (uint16, market.Hash) {
	if len(sorted) == 0 {
		return 0, market.Hash{}
	}
	return uint16(len(sorted)), sha256.Sum256([]byte(strings.Join(sorted, "\n")))
}

// Packed replays a parcel's packing and unpacking events up to the first shipping event. It returns the item count and
// the hash of the parcel's contents at that point. The events must belong to one parcel and be in time order.
func Packed(events []*Event) (count uint16, root market.Hash, _ error) {
	inside := make(map[string]bool)
	for _, e := range events {
		if e.isUnpacking && e.contents == "" {
			clear(inside)
		}
		for _, name := range e.canonicalItems() {
			if e.isUnpacking {
				delete(inside, name)
			} else if e.Packs() || e.Anchor.BizStep == market.Commissioning {
				inside[name] = true
			}
		}
		if e.Anchor.BizStep == market.Shipping {
			break
		}
	}
	if len(inside) > math.MaxUint16 {
		return 0, root, fmt.Errorf("the parcel contains %d items; the limit is %d", len(inside), math.MaxUint16)
	}
	count, root = countAndHash(slices.Sorted(maps.Keys(inside)))
	return count, root, nil
}

// OnlyContents returns the IDs of the items that travel only inside another parcel: an event places the item in a
// parent, and the item is never shipped without that parent.
func OnlyContents(events []Event) map[market.ID]bool {
	type departure struct {
		parcel market.ID
		time   uint64
	}
	parents, only, shipped := map[market.ID]market.ID{}, map[market.ID]bool{}, map[departure]bool{}
	for i := range events {
		e := &events[i]
		for _, name := range e.canonicalItems() {
			if id := LiteralID(name); id != e.Anchor.Parent && !e.isUnpacking {
				parents[id], only[id] = e.Anchor.Parent, true
			}
		}
		if e.Anchor.BizStep == market.Shipping {
			shipped[departure{e.Anchor.Parent, e.Anchor.EventTime}] = true
		}
	}
	const maxNesting = 16 // also ends a cycle of parents
	for d := range shipped {
		outer, enclosed := d.parcel, false
		for range maxNesting {
			outer = parents[outer]
			enclosed = enclosed || shipped[departure{outer, d.time}]
		}
		if !enclosed {
			delete(only, d.parcel)
		}
	}
	return only
}
