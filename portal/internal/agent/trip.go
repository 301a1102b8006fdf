// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/edgebft/edgebft/internal/base/ctxtime"
	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/portal/internal/epcis"
	"github.com/edgebft/edgebft/workloads/market"
)

// Trip generates the events of a parcel, for users without their own EPCIS system. It saves each event as an EPCIS 2.0
// document and then anchors it.
type Trip struct {
	Carrier
	// Parcel is the parcel's name, and Save is the directory for the documents.
	Parcel, Save string
	// Celsius lists the temperatures to report in transit, and Pause is the delay before each report.
	Celsius []float64
	Pause   time.Duration
}

// Check validates the parcel name and the temperatures.
func (t *Trip) Check() error {
	if _, err := epcis.ParcelID(t.Parcel); err != nil {
		return err
	}
	for _, c := range t.Celsius {
		if _, _, err := t.buildEvent("", market.SensorReporting, time.Now(), c); err != nil {
			return fmt.Errorf("%v °C: %w", c, err)
		}
	}
	return nil
}

// Ship commissions and ships the parcel, skipping steps that are already done, and reports the temperatures.
func (t *Trip) Ship(ctx context.Context) error {
	if err := t.Check(); err != nil {
		return err
	}
	w, err := t.openSession(ctx, true)
	if err != nil {
		return err
	}
	p, err := w.findParcel(ctx, w.ownAccount.Number, t.Parcel)
	if err != nil {
		return err
	}
	var steps []market.BizStep
	if p.Custodian == 0 {
		steps = append(steps, market.Commissioning)
	}
	if p.Receiver == 0 || p.Receiver != w.recipient(&p) || p.Custodian != w.ownAccount.Number &&
		p.Sensor != w.ownAccount.Number {
		steps = append(steps, market.Shipping)
	}
	err = t.dryRun(ctx, w, steps)
	for i := 0; err == nil && i < len(steps); i++ {
		err = t.anchorStep(ctx, w, steps[i], 0)
	}
	for i := 0; err == nil && i < len(t.Celsius); i++ {
		// Wait at least 1 ms. Two reports with the same temperature and the same timestamp would count as one event.
		if err = ctxtime.Sleep(ctx, max(t.Pause, time.Millisecond)); err == nil {
			err = t.anchorStep(ctx, w, market.SensorReporting, t.Celsius[i])
		}
	}
	return err
}

// dryRun checks the given steps and the temperature reports against the ledger without sending them.
func (t *Trip) dryRun(ctx context.Context, w *carrierSession, steps []market.BizStep) error {
	var list Events
	for i, celsius := range append(make([]float64, len(steps)), t.Celsius...) {
		step := market.SensorReporting
		if i < len(steps) {
			step = steps[i]
		}
		_, more, err := t.buildEvent("", step, time.UnixMilli(int64(i)).UTC(), celsius)
		if err != nil {
			return err
		}
		list = append(list, more...)
	}
	_, err := w.plan(ctx, list)
	return err
}

// Receive confirms that the parcel has arrived, which pays its shipper. If neither the order nor Payees names a payee,
// the directory named by Save must contain the shipper's shipping document.
func (t *Trip) Receive(ctx context.Context) error {
	if err := t.Check(); err != nil {
		return err
	}
	w, err := t.openSession(ctx, true)
	if err != nil {
		return err
	}
	w.documentDir = t.Save
	return t.anchorStep(ctx, w, market.Receiving, 0)
}

// buildEvent returns a document with one event, and the result of parsing that document.
func (t *Trip) buildEvent(readPoint string, step market.BizStep, at time.Time, celsius float64) ([]byte, Events, error) {
	text, err := epcis.Write(t.Parcel, readPoint, step, at, celsius)
	if err != nil {
		return nil, nil, err
	}
	list, err := epcis.Read(bytes.NewReader(text))
	return text, list, err
}

// anchorStep anchors one event. It stores the document on disk before it submits the hash to the ledger.
func (t *Trip) anchorStep(ctx context.Context, w *carrierSession, step market.BizStep, celsius float64) error {
	text, list, err := t.buildEvent(epcis.AccountURI(w.Chain, w.ownAccount.Number), step, time.Now(), celsius)
	if err != nil {
		return err
	}
	steps, err := w.plan(ctx, list)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(t.Save, 0o755); err != nil {
		return err
	}
	if err := disk.Replace(filepath.Join(t.Save, fmt.Sprintf("%s-%x.json", list[0].BizStep, list[0].Anchor.EventHash[:8])), text); err != nil {
		return err
	}
	return w.execute(ctx, steps)
}
