// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

// Hardware holds the identity and the registration data of a device.
type Hardware struct {
	// Key is the device's private key, from which its ID is derived.
	Key [32]byte
	// Maker and Owner are the private keys of the maker's and the owner's accounts. If both are set, an unregistered
	// device is registered.
	Maker, Owner *[32]byte
	// Model, Title, Lat and Lon are used for registration. Model may be omitted if the maker has only one. Title is the
	// display name, and the position is in 1/1000 degree.
	Model    market.ID
	Title    string
	Lat, Lon int32
	// Certificate (since rules version 5) lets the owner register the device without Maker and Model.
	Certificate *DeviceCertificate
	// Attributes has the form "name=value,name=value". An empty value removes the attribute. Attributes that are not
	// listed stay unchanged.
	Attributes string

	rekeyedID market.ID // set by lookUpID
}

// ID returns the device's ID. If Key has replaced the device's original key, the result is correct only after the
// running device has looked up its ID in the ledger.
func (h *Hardware) ID() market.ID {
	return cmp.Or(h.rekeyedID, market.DeviceID(auth.RealApp().Public(h.Key)))
}

// ensureRegistered registers the device if necessary, with the description that the callback returns. It returns the
// device's record, and the owner's account if Owner is set.
func (h *Hardware) ensureRegistered(ctx context.Context, c *client.Client, log *slog.Logger, describe func() ([]byte, error)) (record device, owner *client.Account, err error) {
	if h.Owner != nil {
		if owner, err = c.Account(ctx, *h.Owner); err != nil {
			return record, nil, fmt.Errorf("owner: %w", err)
		}
	}
	if record, err = fetchDevice(ctx, c, h.ID()); isNotFound(err) {
		if err = h.register(ctx, c, owner, describe); err == nil {
			log.Info("registered", "device", fmt.Sprintf("%x", h.ID()), "owner", owner.Number)
			record, err = fetchDevice(ctx, c, h.ID())
		}
	}
	switch {
	case err != nil:
	case record.Revoked:
		err = fmt.Errorf("device %x was revoked and can no longer sell data", h.ID())
	case owner != nil && record.Owner != owner.Number:
		err = fmt.Errorf("device %x belongs to account %d, not to %d", h.ID(), record.Owner, owner.Number)
	default:
		err = h.updateDetails(ctx, c, log, owner, &record)
	}
	return record, owner, err
}

// updateDetails records a changed position and changed attributes in the ledger, and updates the local record to match.
func (h *Hardware) updateDetails(
	ctx context.Context, c *client.Client, log *slog.Logger, owner *client.Account, record *device,
) (err error) {
	p := &market.DeviceDescribe{Device: h.ID(), TDHash: market.Hash(record.TDHash), Lat: h.Lat, Lon: h.Lon, Caps: record.Caps}
	if h.Lat == 0 && h.Lon == 0 {
		p.Lat, p.Lon = record.Lat, record.Lon
	}
	p.Attrs, err = withAttributes(ctx, c, record.Attrs, h.Attributes)
	if err != nil || p.Lat == record.Lat && p.Lon == record.Lon && slices.Equal(p.Attrs, record.Attrs) {
		return err
	}
	if owner == nil {
		log.Warn("ignoring --lat, --lon and --attribute, which need --owner")
		return nil
	}
	if _, err = owner.Send(ctx, p); rejectedWith(err, market.ErrBusy, market.ErrEncoding) {
		log.Warn("position and attributes cannot change during an auction or under rules version 1; restart afterwards")
		return nil
	}
	record.Lat, record.Lon, record.Attrs = p.Lat, p.Lon, p.Attrs
	return err
}

func fetchDevice(ctx context.Context, c *client.Client, id market.ID) (d device, err error) {
	err = getWithRetry(ctx, c, fmt.Sprintf("/v1/devices/%x", id), &d)
	return d, err
}

// register registers the device in the ledger. The owner and the device sign; the maker also signs unless Certificate
// is set.
func (h *Hardware) register(ctx context.Context, c *client.Client, owner *client.Account, describe func() ([]byte, error)) error {
	if h.Maker == nil && h.Certificate == nil || owner == nil {
		return fmt.Errorf("the ledger has no device %x: to register it, add --owner and its maker's --certificate "+
			"(or --maker, if you have the keys of its maker and of its owner)", h.ID())
	}
	attrs, err := withAttributes(ctx, c, nil, h.Attributes)
	if err != nil {
		return err
	}
	p := &market.DeviceRegister{
		DeviceKey: auth.RealApp().Public(h.Key), Model: h.Model, Lat: h.Lat, Lon: h.Lon, Attrs: attrs,
	}
	var maker *client.Account
	if h.Certificate != nil {
		p.Model, err = h.Certificate.model, h.Certificate.check(ctx, c, p.DeviceKey)
	} else if maker, err = c.Account(ctx, *h.Maker); err != nil {
		err = fmt.Errorf("maker: %w", err)
	} else if p.Model == (market.ID{}) {
		p.Model, err = soleModelOf(ctx, c, maker.Number)
	}
	if err != nil {
		return err
	}
	var model struct{ Caps uint32 }
	if err := getWithRetry(ctx, c, fmt.Sprintf("/v1/models/%x", p.Model), &model); err != nil {
		return err
	}
	p.Caps = model.Caps
	if describe != nil {
		td, err := describe()
		if err != nil {
			return err
		}
		if p.TDHash, err = c.PutThing(ctx, td, p.Model); err != nil {
			return err
		}
	}
	if h.Certificate != nil {
		_, err = owner.Send(ctx, &market.DeviceClaim{
			DeviceKey: p.DeviceKey, Model: p.Model, Certificate: h.Certificate.signature, TDHash: p.TDHash,
			Lat: p.Lat, Lon: p.Lon, Caps: p.Caps, Attrs: p.Attrs,
		}, market.Signer{Role: market.RoleDevice, Seed: h.Key})
		return err
	}
	_, err = maker.Send(ctx, p, market.Signer{Role: market.RoleOwner, Account: owner.Number, Seed: *h.Owner}, market.Signer{Role: market.RoleDevice, Seed: h.Key})
	return err
}

func soleModelOf(ctx context.Context, c *client.Client, maker uint64) (market.ID, error) {
	var models []market.ID
	_, err := forEachItem(ctx, c, "/v1/models?limit=500", func(m struct {
		Model id
		OEM   uint64 `json:",string"`
	},
	) {
		if m.OEM == maker {
			models = append(models, market.ID(m.Model))
		}
	})
	if err == nil && len(models) == 0 {
		return market.ID{}, fmt.Errorf("account %d has no models: add one with portal maker model", maker)
	}
	if err == nil && len(models) > 1 {
		return market.ID{}, fmt.Errorf("account %d has %d models: name this device's model with --model",
			maker, len(models))
	}
	return append(models, market.ID{})[0], err
}
