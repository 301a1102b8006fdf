// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/portal/internal/epcis"
	"github.com/edgebft/edgebft/workloads/market"
)

// parcelStep is a planned transaction for a parcel event, with its expected result. The transaction is sent only if
// Status is eventAnchored.
type parcelStep struct {
	EventResult
	anchor market.EpcisAnchor
	skip   *eventSkip
}

// eventSkip is an error that causes one event to be skipped. The other events of the file are still processed.
type eventSkip struct {
	reason string
	// suggestsUserError is set if the skip suggests a wrong key or a missing flag. Such a skip is reported as an error if
	// all other events are skipped too.
	suggestsUserError bool
}

func (s *eventSkip) Error() string { return s.reason }

// plan simulates events on the ledger's current state and returns their steps, or the first reason for a rejection.
func (w *carrierSession) plan(ctx context.Context, list Events) (steps []parcelStep, _ error) {
	histories, contents := make(map[market.ID][]*epcis.Event), epcis.OnlyContents(list)
	for i := range list {
		x := list[i].Anchor.Parent
		histories[x] = append(histories[x], &list[i])
	}
	parcels := make(map[market.ID]*custody)
	for i := range list {
		e, x := &list[i], list[i].Anchor.Parent
		if e.Skip != "" {
			result := EventResult{Parcel: e.Parcel, BizStep: e.BizStep, Status: eventSkipped, Note: e.Skip}
			steps = append(steps, parcelStep{EventResult: result})
			continue
		}
		if parcels[x] == nil {
			parcels[x] = &custody{carrierSession: w, events: histories[x], anchoredHashes: make(map[market.Hash]bool)}
			if err := parcels[x].load(ctx, contents[x]); err != nil {
				return nil, err
			}
		}
		more, err := parcels[x].planSteps(e)
		if err != nil {
			return nil, err
		}
		steps = append(steps, more...)
	}
	if !slices.ContainsFunc(steps, func(s parcelStep) bool { return s.Status != eventSkipped }) {
		for _, s := range steps {
			if s.skip != nil && s.skip.suggestsUserError {
				return nil, fmt.Errorf("%s: %w", s.Parcel, s.skip)
			}
		}
	}
	return steps, cmp.Or(
		w.checkNamedAccount(ctx, "--to", w.To), w.checkNamedAccount(ctx, "--sensor", w.Sensor), w.checkFunds(ctx, steps))
}

func (w *carrierSession) checkFunds(ctx context.Context, steps []parcelStep) error {
	var ids, fees uint64
	for i := range steps {
		if steps[i].Status == eventAnchored {
			ids, fees = ids+steps[i].Cost, fees+uint64(w.ownAccount.Fee())
		}
	}
	x, err := w.fetchAccount(ctx, w.ownAccount.Number)
	if err == nil && x.Balance < ids+fees {
		return fmt.Errorf("account %d has %d tokens and needs %d (%d for new parcel IDs, %d in fees): add funds",
			w.ownAccount.Number, x.Balance, ids+fees, ids, fees)
	}
	return err
}

// load reads the parcel and its anchored events from the ledger. It sets skipAllReason if the ledger should not track
// this parcel.
func (c *custody) load(ctx context.Context, onlyContents bool) (err error) {
	var names []string
	has := make(map[market.BizStep]bool)
	for _, e := range c.events {
		names, has[e.Anchor.BizStep] = append(names, e.Parcel), true
	}
	// A pallet may hold thousands of items that are only commissioned and packed. Do not look up these items at the
	// portal.
	measured := slices.ContainsFunc(c.events, func(e *epcis.Event) bool { return e.Tenths != nil })
	if !onlyContents || measured || has[market.Shipping] || has[market.Receiving] {
		if c.parcel, err = c.findParcel(ctx, c.ownAccount.Number, names...); err != nil {
			return err
		}
	}
	switch {
	case c.Custodian != 0:
		return c.loadEvents(ctx)
	case c.hasLiveEscrow, c.parcelNamedByUser:
	case onlyContents:
		c.skipAllReason = &eventSkip{reason: "the item is part of another parcel's contents"}
	case has[market.Shipping] && c.To == 0:
		c.skipAllReason = &eventSkip{errNoRecipient.Error(), true}
	case has[market.Shipping]:
	case !has[market.Commissioning]:
		c.skipAllReason = &eventSkip{reason: "the ledger has no parcel or order with this name"}
	case c.events[0].TradeItem():
		c.skipAllReason = &eventSkip{reason: "a trade item becomes a parcel only when it is ordered or shipped"}
	}
	return nil
}

func (c *custody) loadEvents(ctx context.Context) error {
	path := fmt.Sprintf("/v1/parcels/%x/events?limit=500", c.id)
	var creation market.Hash
	_, err := forEachItem(ctx, c.client, path, func(e struct {
		EventHash hash
		Number    uint64 `json:",string"`
	},
	) {
		if c.anchoredHashes[market.Hash(e.EventHash)] = true; e.Number == 0 {
			creation = market.Hash(e.EventHash)
		}
	})
	for i, e := range c.events {
		h, step := e.Anchor.EventHash, e.Anchor.BizStep
		if c.anchoredHashes[h] && step == market.Shipping {
			c.indexAfterShipping = i + 1
		}
		if c.anchoredHashes[h] && step == market.Receiving {
			c.custodyStartIndex = i + 1
		} else if e.Skip == "" && (creation == h || creation == impliedCommissioningHash(h)) {
			c.custodyStartIndex = i
		}
	}
	return err
}

// impliedCommissioningHash returns the hash of an implied commissioning event. Such an event is added if the first
// event of a new parcel is a shipping event.
func impliedCommissioningHash(shipping market.Hash) market.Hash {
	return sha256.Sum256(append(shipping[:], "commissioning"...))
}

// planSteps returns the steps for the parcel's next event.
func (c *custody) planSteps(e *epcis.Event) (steps []parcelStep, _ error) {
	for c.events[c.eventIndex] != e {
		c.eventIndex++
	}
	anchors := e.Anchors()
	if c.skipAllReason == nil && c.Custodian == 0 && e.Anchor.BizStep == market.Shipping {
		first := e.Anchor
		first.BizStep, first.EventHash = market.Commissioning, impliedCommissioningHash(first.EventHash)
		anchors = slices.Insert(anchors, 0, first)
	}
	for _, a := range anchors {
		s := parcelStep{EventResult: EventResult{Parcel: e.Parcel, BizStep: e.BizStep, Status: eventAnchored}, anchor: a}
		s.anchor.Parent = c.id
		if a.BizStep == market.SensorReporting {
			celsius := float64(*e.Tenths) / 10
			s.Celsius = &celsius
		} else if a.BizStep != e.Anchor.BizStep {
			s.BizStep = "commissioning"
		}
		if err := c.apply(e, &s); errors.As(err, &s.skip) && !c.parcelNamedByUser {
			s.Status, s.Note = eventSkipped, s.skip.reason
		} else if err != nil {
			return nil, fmt.Errorf("%s: %w", s.subject(), err)
		}
		steps = append(steps, s)
	}
	return steps, nil
}
