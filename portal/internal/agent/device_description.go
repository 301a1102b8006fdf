// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"

	"github.com/edgebft/edgebft/portal/internal/direct"
	"github.com/edgebft/edgebft/workloads/market"
)

// relabel returns a copy of old with the device's configured title, quantity, unit and source. An empty title, quantity
// or unit keeps its old value.
func (d *Device) relabel(old label) label {
	l := label{cmp.Or(d.Title, old.title), cmp.Or(d.Quantity, old.quantity), cmp.Or(d.Unit, old.unit), sourceRelayed}
	if d.From == "" {
		l.source = sourceSimulated
	}
	return l
}

// desiredDescription returns the description that the device should have. The parameter stored is its current
// description, or nil.
func (p *deviceRunner) desiredDescription(stored []byte) ([]byte, error) {
	base, err := direct.Listing{}.ApplyTo(stored)
	if err != nil {
		return nil, err
	}
	update := p.httpServiceDescription
	if p.publishesReadings() {
		update = p.sensorDescription
	}
	td, err := update(base)
	if err != nil {
		return nil, err
	}
	if bytes.Equal(td, base) {
		td = stored
	}
	return p.endpoint.listing.ApplyTo(td)
}

// httpServiceDescription returns the description of a device that sells only HTTP calls. It leaves a hand-written
// description unchanged.
func (p *deviceRunner) httpServiceDescription(stored []byte) ([]byte, error) {
	title := parseLabel(stored).title
	if generated, _ := describeWithoutReadings(p.chainID, p.device, title); stored != nil && !bytes.Equal(generated, stored) {
		return stored, nil
	}
	return describeWithoutReadings(p.chainID, p.device, cmp.Or(p.Title, title, "HTTP service"))
}

// sensorDescription returns the up-to-date description of a device that publishes readings. It replaces a hand-written
// description only if the broker has changed.
func (p *deviceRunner) sensorDescription(stored []byte) ([]byte, error) {
	old := parseLabel(stored)
	l := p.relabel(old)
	if at, err := parseBroker(stored, p.device); err == nil && at == p.brokerInfo {
		if generated, _ := describe(p.chainID, p.device, old, at); !bytes.Equal(generated, stored) {
			if old.source = l.source; l != old {
				p.Logger.Warn("ignoring --title, --quantity and --unit: the device has a hand-written description")
			}
			return stored, nil
		}
	}
	if old.source == sourceRelayed && l.source == sourceSimulated {
		p.Logger.Warn("this device had a real source, but publishes simulated readings because --from is missing")
	}
	return describe(p.chainID, p.device, l, p.brokerInfo)
}

// checkListing warns if the device's address or routes differ from those in its published description. It is used when
// the device lacks its owner's key, and so cannot update the description.
func (p *deviceRunner) checkListing(ctx context.Context, record *device) {
	if !p.tradesDirectly() {
		return
	}
	stored, _ := p.client.Thing(ctx, market.Hash(record.TDHash))
	if !direct.ListingIn(stored).Equal(p.endpoint.listing) {
		p.Logger.Warn("the description lacks this address or these routes; run once with --owner to publish them")
	}
}

func (p *deviceRunner) updateDescription(ctx context.Context, record *device) error {
	stored, err := fetchDescription(ctx, p.client, record.TDHash)
	missing := isNotFound(err)
	if err != nil && !missing {
		return err
	}
	td, err := p.desiredDescription(stored)
	if err != nil || bytes.Equal(td, stored) {
		return err
	}
	if missing && record.TDHash != [32]byte{} && sha256.Sum256(td) != record.TDHash {
		p.Logger.Warn("replacing a description that this portal lacks; set --title, --quantity and --unit again")
	}
	h, err := p.client.PutThing(ctx, td, p.Model)
	// If the ledger already has this hash, the description was merely missing from the portal, and no transaction is
	// needed.
	if err != nil || h == market.Hash(record.TDHash) {
		return err
	}
	_, err = p.owner.Send(ctx, &market.DeviceDescribe{Device: p.device, TDHash: h, Lat: record.Lat, Lon: record.Lon, Caps: record.Caps, Attrs: record.Attrs})
	if rejectedWith(err, market.ErrBusy) {
		p.Logger.Warn("the description cannot change during an auction; restart afterwards", "broker", p.brokerInfo.address)
		return nil
	}
	return err
}
