// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"cmp"
	"context"
	"fmt"
	"os"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/epcis"
	"github.com/edgebft/edgebft/workloads/market"
)

// Carrier anchors parcel events, which means that it records their hashes in the ledger. It acts for an account that
// packs, ships, measures or receives parcels.
type Carrier struct {
	User
	// To is the account to which parcels are shipped. If it is 0, each parcel goes to the consignee named in its escrow.
	To uint64
	// Sensor, if not 0, is an account that, like the custodian, may report the temperatures of newly created parcels.
	Sensor uint64
	// Payees lists the shippers that may be paid when this account receives a parcel. [Carrier.Anchor] requires the list
	// if the parcel's escrow names no payee.
	Payees []uint64
	// Told, if set, is called with the result of each event as text. OnEvent, if set, is called with the same result as
	// an EventResult.
	Told    func(string)
	OnEvent func(EventResult)
}

// EventResult is the outcome of one event of a parcel, such as a shipping or a temperature report.
type EventResult struct {
	Parcel string `json:"name,omitempty"`
	// ID is the parcel's ledger ID and Hash the anchored hash, in hex. Both are empty for a skipped event.
	ID      string   `json:"parcel,omitempty"`
	Hash    string   `json:"eventHash,omitempty"`
	BizStep string   `json:"bizStep"`
	Celsius *float64 `json:"celsius,omitempty"`
	// Status is "anchored", "duplicate" or "skipped". Note is the reason for skipping, or a remark.
	Status string `json:"status"`
	Note   string `json:"note,omitempty"`
	// Cost is the price of a new parcel ID.
	Cost uint64 `json:"cost,string,omitempty"`
	// The remaining fields are set if receiving the parcel settled its escrow. Refunded excludes the deposit.
	Shipper    uint64 `json:"shipper,string,omitempty"`
	Paid       uint64 `json:"paid,string,omitempty"`
	Refunded   uint64 `json:"refunded,string,omitempty"`
	Excursions uint32 `json:"excursions,omitempty"`
}

const (
	eventAnchored  = "anchored"
	eventDuplicate = "duplicate"
	eventSkipped   = "skipped"
)

func (r *EventResult) subject() string {
	if r.Celsius != nil {
		return fmt.Sprintf("%s %.1f °C", r.Parcel, *r.Celsius)
	}
	if r.Status == eventSkipped {
		return fmt.Sprintf("%s %.40q", cmp.Or(r.Parcel, "event"), r.BizStep)
	}
	return r.Parcel + " " + r.BizStep
}

func (r *EventResult) text() string {
	switch r.Status {
	case eventSkipped:
		return r.subject() + ": skipped: " + r.Note
	case eventDuplicate:
		return r.subject() + ": already anchored"
	}
	text := r.subject() + ": anchored as " + r.Hash
	if r.Shipper != 0 {
		text += fmt.Sprintf("; the shipper gets %d, and %d go back to the buyer (temperatures over the limit: %d)",
			r.Paid, r.Refunded, r.Excursions)
	}
	if r.Note != "" {
		text += "; " + r.Note
	}
	return text
}

// Events holds the events of one or more documents, in time order.
type Events []epcis.Event

// ReadEvents reads files of EPCIS 2.0 in JSON.
func ReadEvents(files ...string) (list Events, _ error) {
	for _, name := range files {
		f, err := os.Open(name)
		if err != nil {
			return nil, err
		}
		more, err := epcis.Read(f)
		_ = f.Close()
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		list = append(list, more...)
	}
	epcis.Reconcile(list)
	return list, nil
}

// carrierSession is a Carrier that is connected to a portal.
type carrierSession struct {
	*Carrier
	*portalSession
	ownAccount *client.Account
	rules      parcelRules
	// parcelNamedByUser is set if the parcel comes from the user instead of an event file. An event that would otherwise
	// be skipped is then an error.
	parcelNamedByUser bool
	// documentDir is the directory in which a consignee keeps its sellers' shipping documents, or empty.
	documentDir string
}

func (c *Carrier) openSession(ctx context.Context, explicit bool) (*carrierSession, error) {
	v, a, err := c.login(ctx)
	if err != nil {
		return nil, err
	}
	rules, err := v.fetchParcelRules(ctx)
	return &carrierSession{Carrier: c, portalSession: v, ownAccount: a, rules: rules, parcelNamedByUser: explicit}, err
}

// Anchor checks all events against the ledger, and sends them only if none would be rejected. Events that the ledger
// already has are not sent again, so a second call completes an interrupted call.
func (c *Carrier) Anchor(ctx context.Context, list Events) error {
	w, err := c.openSession(ctx, false)
	if err != nil {
		return err
	}
	steps, err := w.plan(ctx, list)
	if err != nil {
		return fmt.Errorf("%w; nothing was sent", err)
	}
	return w.execute(ctx, steps)
}

func (w *carrierSession) execute(ctx context.Context, steps []parcelStep) error {
	for i := range steps {
		s := &steps[i]
		if s.Status == eventAnchored {
			if err := w.send(ctx, s); err != nil {
				return fmt.Errorf("%s: stopped after %d of %d events (rerun the command to complete them): %w",
					s.subject(), i, len(steps), err)
			}
		}
		if s.Status != eventSkipped {
			s.ID, s.Hash = fmt.Sprintf("%x", s.anchor.Parent), fmt.Sprintf("%x", s.anchor.EventHash)
		}
		if w.Told != nil {
			w.Told(s.text())
		}
		if w.OnEvent != nil {
			w.OnEvent(s.EventResult)
		}
	}
	return nil
}

func (w *carrierSession) send(ctx context.Context, s *parcelStep) error {
	_, err := w.ownAccount.Send(ctx, &s.anchor)
	if rejectedWith(err, market.ErrDuplicateEvent) { // an interrupted run had already submitted this event
		s.Status, s.Cost, err = eventDuplicate, 0, nil
	}
	if err != nil || s.Shipper == 0 {
		return err
	}
	escrow, err := w.fetchShipment(ctx, s.anchor.Parent)
	s.Paid, s.Refunded, s.Excursions = escrow.Paid, escrow.Amount-escrow.Paid, escrow.Excursions
	return err
}
