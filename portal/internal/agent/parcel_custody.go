// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/edgebft/edgebft/portal/internal/epcis"
	"github.com/edgebft/edgebft/workloads/market"
)

var errNoRecipient = errors.New("the parcel has no escrow; specify the recipient account with --to")

// custody applies the ledger's rules to a local copy of one parcel, and explains each rejection.
type custody struct {
	*carrierSession
	parcel
	// events lists the input events that concern this parcel. eventIndex is the index of the event being processed.
	events     []*epcis.Event
	eventIndex int
	// These two indexes into history prevent a second run from sending old events that the first run skipped.
	// indexAfterShipping points just past the last shipping event that the ledger already has. custodyStartIndex points
	// to the first event of the current custodian.
	indexAfterShipping, custodyStartIndex int
	anchoredHashes                        map[market.Hash]bool
	// skipAllReason, if set, is the reason why all events of the parcel are skipped.
	skipAllReason *eventSkip
}

// apply fills in the transaction for an event, and updates the local copy of the parcel. It returns an *eventSkip if
// the event is to be skipped, and another error if the event must be rejected.
func (c *custody) apply(e *epcis.Event, s *parcelStep) (err error) {
	switch step := s.anchor.BizStep; {
	case c.skipAllReason != nil:
		return c.skipAllReason
	case c.anchoredHashes[s.anchor.EventHash]:
		s.Status = eventDuplicate
	case c.eventIndex < c.custodyStartIndex, c.eventIndex < c.indexAfterShipping && step != market.SensorReporting:
		return &eventSkip{reason: "the ledger already has a later handover of the parcel"}
	case step == market.Commissioning && c.Custodian == 0:
		err = c.commission(e, s)
	case step == market.Commissioning:
		err = c.pack(e, s)
	case step == market.Shipping:
		err = c.ship(e, s)
	case step == market.Receiving:
		err = c.receive(e, s)
	default:
		err = c.recordTemperature(e, s)
	}
	c.anchoredHashes[s.anchor.EventHash] = err == nil
	return err
}

func (c *custody) commission(e *epcis.Event, s *parcelStep) error {
	if err := c.checkSeller(); err != nil {
		return err
	}
	s.anchor.ReadPoint, s.Cost = c.Carrier.Sensor, c.rules.holdPrice
	c.Custodian, c.parcel.Sensor = c.ownAccount.Number, c.Carrier.Sensor
	if c.rules.isVersion5OrLater && !e.Packs() && s.anchor.EpcCount == 0 {
		return nil // since rules version 5, the first packing event can set the contents later
	}
	return c.setContents(&s.anchor)
}

// setContents sets the parcel's contents in the transaction. The ledger accepts the contents only once, so setContents
// combines the items of all packing events up to the next shipping event.
func (c *custody) setContents(a *market.EpcisAnchor) (err error) {
	a.EpcCount, a.EpcRoot, err = epcis.Packed(c.events[c.eventIndex:])
	c.EpcCount, c.EpcRoot = a.EpcCount, hash(a.EpcRoot)
	return err
}

// pack handles the packing or repeated commissioning of an existing parcel.
func (c *custody) pack(e *epcis.Event, s *parcelStep) error {
	switch {
	case c.Custodian != c.ownAccount.Number:
		return fmt.Errorf("a parcel of this name was commissioned before, and account %d has it", c.Custodian)
	case !e.Packs():
		return &eventSkip{reason: "the parcel is already commissioned"}
	case c.Receiver != 0 && !e.Lists(market.Hash(c.EpcRoot)):
		return fmt.Errorf("%w: the parcel is in transit to account %d", epcis.ErrRepacking, c.Receiver)
	case c.EpcCount != 0:
		return &eventSkip{reason: fmt.Sprintf("the contents are recorded only once (items: %d)", c.EpcCount)}
	case !c.rules.isVersion5OrLater:
		return &eventSkip{reason: "before rules version 5, contents are recorded only together with the commissioning"}
	}
	if c.Receiver == 0 {
		if err := c.setContents(&s.anchor); err != nil || c.EpcCount != 0 {
			return err
		}
	}
	return &eventSkip{reason: "the packing leaves no serialised items in the parcel"}
}

// checkSeller returns an error if the parcel has not been shipped yet and its escrow pays another account. After the
// first shipping event, other accounts may forward the parcel.
func (c *custody) checkSeller() error {
	if payee := c.escrow.Payee; c.hasLiveEscrow && c.escrow.Shipper == 0 && payee != 0 && payee != c.ownAccount.Number {
		return fmt.Errorf("the escrow pays account %d, not %d: use that account's key, or ask the buyer to order "+
			"another parcel with --payee %[2]d", payee, c.ownAccount.Number)
	}
	return nil
}

// recipient returns the account that a parcel is shipped to, or 0.
func (w *carrierSession) recipient(p *parcel) uint64 {
	if w.To == 0 && p.hasLiveEscrow {
		return p.escrow.Consignee
	}
	return w.To
}

func (c *custody) ship(e *epcis.Event, s *parcelStep) error {
	to := c.recipient(&c.parcel)
	switch {
	case c.Custodian != c.ownAccount.Number:
		return fmt.Errorf("account %d has the parcel, not %d", c.Custodian, c.ownAccount.Number)
	case to == 0 && c.escrow.State == "delivered": // the buyer forwards the parcel outside the marketplace
		return &eventSkip{errNoRecipient.Error(), true}
	case to == 0:
		return errNoRecipient
	}
	if err := c.checkSeller(); err != nil {
		return err
	}
	if !c.matchContents(e, &s.anchor) {
		s.Note = "the listed contents differ from the recorded contents, which remain unchanged"
	}
	s.anchor.ReadPoint, c.Receiver = to, to
	if c.escrow.Shipper == 0 {
		c.escrow.Shipper = c.ownAccount.Number
	}
	return nil
}

func (c *custody) recordTemperature(e *epcis.Event, s *parcelStep) error {
	switch sender := c.ownAccount.Number; {
	case c.Custodian == 0:
		return &eventSkip{"unknown parcel: its first event must be commissioning", true}
	case sender != c.Custodian && sender != c.parcel.Sensor:
		return &eventSkip{fmt.Sprintf("account %d has the parcel, not %d", c.Custodian, sender), true}
	}
	// A mismatch of the listed items is ignored, because the temperature applies to the whole parcel.
	c.matchContents(e, &s.anchor)
	return nil
}

func (c *custody) receive(e *epcis.Event, s *parcelStep) error {
	sender := c.ownAccount.Number
	switch {
	case c.Custodian == 0 && !c.hasLiveEscrow:
		return &eventSkip{reason: "unknown parcel: the ledger has no parcel or order with this name"}
	case c.Custodian == 0:
		return errors.New("unknown parcel: the seller must anchor its shipping first")
	case c.Custodian == sender && c.Receiver == 0:
		return &eventSkip{reason: fmt.Sprintf("the parcel is not in transit to account %d, which already has it", sender)}
	case c.Receiver != sender:
		return fmt.Errorf("the parcel is not in transit to account %d", sender)
	case !c.matchContents(e, &s.anchor):
		return fmt.Errorf(`%w: the event's contents differ from the %d items that were packed (to accept the parcel `+
			`anyway, run "parcel receive" first)`, epcis.ErrRepacking, c.EpcCount)
	}
	if c.hasLiveEscrow && c.escrow.Consignee == sender {
		if err := c.checkShipper(); err != nil {
			return err
		}
		s.Shipper, c.hasLiveEscrow, c.escrow.State = c.escrow.Shipper, false, "delivered"
		if c.escrow.Opened != 0 {
			s.anchor.ReadPoint = s.Shipper
		}
	} else if !c.hasLiveEscrow && c.escrow.Consignee == sender && c.escrow.State != "delivered" {
		s.Note = "the escrow has expired, so the shipper is not paid"
	}
	c.Custodian, c.Receiver = sender, 0
	return nil
}

// checkShipper returns an error if receiving the parcel would pay an account that the buyer did not choose.
func (c *custody) checkShipper() error {
	switch s := &c.escrow; {
	case s.Payee != 0 && s.Payee != s.Shipper:
		return fmt.Errorf("account %d shipped the parcel, but the escrow pays account %d: it is refunded at its deadline",
			s.Shipper, s.Payee)
	case slices.Contains(c.Payees, s.Shipper):
	case len(c.Payees) > 0, s.Payee == 0 && s.Opened != 0 && !c.holdsShippingDocument():
		return fmt.Errorf("account %d shipped the parcel and would be paid up to %d: if it is your seller, confirm with "+
			"--payee %[1]d; otherwise the price is refunded at the deadline", s.Shipper, s.Amount)
	}
	return nil
}

// holdsShippingDocument reports whether the consignee has a shipping document for this parcel. The document must name
// the shipper, and its hash must be anchored in the ledger. The ledger stores only the document's hash, so the
// consignee must have received the document from the seller. The hash alone does not identify the seller, because
// another account can copy it from a pending transaction.
func (c *custody) holdsShippingDocument() bool {
	shipper := epcis.AccountURI(c.Chain, c.escrow.Shipper)
	files, _ := os.ReadDir(c.documentDir) // ignore errors: an unreadable document counts as absent
	for _, f := range files {
		if filepath.Ext(f.Name()) != ".json" {
			continue
		}
		events, _ := ReadEvents(filepath.Join(c.documentDir, f.Name()))
		for i := range events {
			e, a := &events[i], &events[i].Anchor
			if a.BizStep == market.Shipping && a.Parent == c.events[c.eventIndex].Anchor.Parent &&
				c.anchoredHashes[a.EventHash] && e.ReadPoint == shipper {
				return true
			}
		}
	}
	return false
}

// matchContents reports whether the items that an event lists are consistent with the parcel's recorded contents. It
// clears the item list in the given transaction, unless the ledger would accept that list.
func (c *custody) matchContents(e *epcis.Event, a *market.EpcisAnchor) bool {
	listed := a.EpcCount != 0 && c.EpcCount != 0
	if listed && e.Lists(market.Hash(c.EpcRoot)) {
		a.EpcCount, a.EpcRoot = c.EpcCount, market.Hash(c.EpcRoot)
		return true
	}
	a.EpcCount, a.EpcRoot = 0, market.Hash{}
	return !listed
}
