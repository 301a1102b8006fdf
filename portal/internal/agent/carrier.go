// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/epcis"
	"github.com/edgebft/edgebft/workloads/market"
)

// Carrier anchors the events of parcels: who packs, ships, measures or receives them.
type Carrier struct {
	User
	// To is the account that shipped parcels go to. If it is 0, they go to the consignee of their escrow.
	To uint64
	// Sensor, if not 0, is an account that may report the temperatures of new parcels, beside whoever has them.
	Sensor uint64
	// Told, if not nil, is told what became of each event, in words.
	Told func(string)
}

// Events are those of some documents, in the order of their times.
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
		if !slices.ContainsFunc(more, func(e epcis.Event) bool { return len(e.Anchors()) > 0 }) {
			return nil, fmt.Errorf("%s: no event has a temperature, or the bizStep commissioning, shipping or receiving", name)
		}
		list = append(list, more...)
	}
	slices.SortStableFunc(list, func(a, b epcis.Event) int { return a.Time.Compare(b.Time) })
	return list, nil
}

// parcel is what the portal says of one. Custodian is 0 if the ledger does not know it.
type parcel struct {
	Custodian, Receiver, Sensor uint64 `json:",string"`
	EpcRoot                     hash
	EpcCount                    uint16
}

// courier is a Carrier at work.
type courier struct {
	*Carrier
	*visit
	self *client.Account
}

func (c *Carrier) arrive(ctx context.Context) (*courier, error) {
	v, a, err := c.login(ctx)
	return &courier{c, v, a}, err
}

// Anchor sends events one after the other, and ends at the first that is refused. Those that the ledger has are passed over, so the same may be given again.
func (c *Carrier) Anchor(ctx context.Context, list Events) error {
	w, err := c.arrive(ctx)
	if err != nil {
		return err
	}
	return w.anchor(ctx, list)
}

func (w *courier) parcel(ctx context.Context, x market.ID) (p parcel, err error) {
	if err = ask(ctx, w.client, fmt.Sprintf("/v1/parcels/%x", x), &p); absent(err) {
		return p, nil
	}
	return p, err
}

func (w *courier) anchor(ctx context.Context, list Events) error {
	for _, e := range list {
		anchors := e.Anchors()
		if len(anchors) == 0 {
			w.tell("%s %.40q: skipped: the ledger does not support this step and the event has no temperature", e.Parcel, e.BizStep)
		}
		for _, a := range anchors {
			what := e.Parcel + " " + e.BizStep
			if a.BizStep == market.SensorReporting {
				what = fmt.Sprintf("%s %.1f °C", e.Parcel, float64(*e.Tenths)/10)
			}
			outcome, err := w.send(ctx, &e, &a)
			if err != nil {
				return fmt.Errorf("%s: %w", what, err)
			}
			w.tell("%s: %s", what, outcome)
		}
	}
	return nil
}

// send sends one of the anchors of an event, and says what came of it.
func (w *courier) send(ctx context.Context, e *epcis.Event, a *market.EpcisAnchor) (string, error) {
	p, err := w.parcel(ctx, a.Parent)
	if err != nil {
		return "", err
	}
	before, err := w.shipment(ctx, a.Parent)
	if err != nil {
		return "", err
	}
	switch a.BizStep {
	case market.Commissioning:
		a.ReadPoint = w.Sensor
	case market.Shipping:
		if a.ReadPoint, err = w.receiver(&before); err != nil {
			return "", err
		}
	}
	if a.BizStep != market.Commissioning && p.EpcCount == 0 { // nobody has said what is in it
		a.EpcCount, a.EpcRoot = 0, market.Hash{}
	}
	why := p.objects(a, w.self.Number)
	if why != nil && a.BizStep == market.SensorReporting && e.Anchor.BizStep == market.Receiving {
		return fmt.Sprintf("skipped: %v", why), nil
	}
	_, err = w.self.Send(ctx, a) // whatever speaks against it: the ledger may have it already
	switch {
	case refused(err, market.ErrDuplicateEvent):
		return "already anchored", nil
	case refused(err, market.ErrCustody) && why != nil:
		return "", why
	case err != nil:
		return "", err
	}
	outcome := fmt.Sprintf("anchored as %x", a.EventHash)
	if a.BizStep != market.Receiving || before.State != "locked" {
		return outcome, nil
	}
	s, err := w.shipment(ctx, a.Parent)
	if s.State != "locked" {
		outcome += fmt.Sprintf("; the shipper gets %d, and %d go back to the buyer (temperatures over the limit: %d)", s.Paid, s.Amount-s.Paid, s.Excursions)
	}
	return outcome, err
}

// receiver is the account that a parcel is shipped to.
func (w *courier) receiver(s *shipment) (uint64, error) {
	switch {
	case w.To != 0:
		return w.To, nil
	case s.Consignee == 0:
		return 0, errors.New("the parcel has no escrow; specify the recipient account with --to")
	}
	return s.Consignee, nil
}

// objects returns why the ledger would not take an event of the parcel from an account, which it only answers with a code.
func (p *parcel) objects(a *market.EpcisAnchor, sender uint64) error {
	other := a.EpcCount != 0 && (a.EpcCount != p.EpcCount || a.EpcRoot != market.Hash(p.EpcRoot))
	switch step := a.BizStep; {
	case p.Custodian == 0 && step != market.Commissioning:
		return errors.New("unknown parcel: its first event must be commissioning")
	case p.Custodian == 0:
	case other:
		return fmt.Errorf("%w: the event's contents differ from the %d items listed at commissioning", epcis.ErrRepacking, p.EpcCount)
	case step == market.Commissioning:
		return fmt.Errorf("a parcel of this name was commissioned before, and account %d has it", p.Custodian)
	case step == market.Receiving && sender != p.Receiver:
		return fmt.Errorf("the parcel is not in transit to account %d", sender)
	case step != market.Receiving && sender != p.Custodian && (step != market.SensorReporting || sender != p.Sensor):
		return fmt.Errorf("account %d has the parcel, not %d", p.Custodian, sender)
	}
	return nil
}

func (c *Carrier) tell(format string, args ...any) {
	if c.Told != nil {
		c.Told(fmt.Sprintf(format, args...))
	}
}
