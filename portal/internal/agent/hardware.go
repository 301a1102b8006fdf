// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

// Hardware is a device as the ledger knows it, or is to.
type Hardware struct {
	// Key is the device's own secret; its id follows from that.
	Key [32]byte
	// Maker and Owner are the secrets of their accounts. With both of them a device that nobody knows is registered.
	Maker, Owner *[32]byte
	// For registering: the maker's model, which may be left out if there is one, what people call the device, and where it is, in
	// 1/1000 degree.
	Model    market.ID
	Title    string
	Lat, Lon int32
}

// ID is that of the device.
func (h *Hardware) ID() market.ID { return market.DeviceID(auth.RealApp().Public(h.Key)) }

// enter registers the device if need be, with the description that describe makes. It returns the record, and the owner's account if there is its secret.
func (h *Hardware) enter(ctx context.Context, c *client.Client, log *slog.Logger, describe func() ([]byte, error)) (now device, owner *client.Account, err error) {
	if h.Owner != nil {
		if owner, err = c.Account(ctx, *h.Owner); err != nil {
			return now, nil, fmt.Errorf("owner: %w", err)
		}
	}
	if now, err = deviceOf(ctx, c, h.ID()); absent(err) {
		if err = h.register(ctx, c, owner, describe); err == nil {
			log.Info("registered", "device", fmt.Sprintf("%x", h.ID()), "owner", owner.Number)
			now, err = deviceOf(ctx, c, h.ID())
		}
	}
	switch {
	case err != nil:
	case now.Revoked:
		err = fmt.Errorf("device %x was revoked and can no longer sell data", h.ID())
	case owner != nil && now.Owner != owner.Number:
		err = fmt.Errorf("device %x belongs to account %d, not to %d", h.ID(), now.Owner, owner.Number)
	case (h.Lat != 0 || h.Lon != 0) && (h.Lat != now.Lat || h.Lon != now.Lon):
		log.Warn("--lat and --lon apply only at registration; the device keeps its position")
	}
	return now, owner, err
}

func deviceOf(ctx context.Context, c *client.Client, id market.ID) (d device, err error) {
	err = ask(ctx, c, fmt.Sprintf("/v1/devices/%x", id), &d)
	return d, err
}

// register brings the device into the ledger. Maker, owner and device sign.
func (h *Hardware) register(ctx context.Context, c *client.Client, owner *client.Account, describe func() ([]byte, error)) error {
	if h.Maker == nil || owner == nil {
		return fmt.Errorf("the ledger has no device %x: to register it, the keys of its maker and of its owner are needed", h.ID())
	}
	maker, err := c.Account(ctx, *h.Maker)
	if err != nil {
		return fmt.Errorf("maker: %w", err)
	}
	p := &market.DeviceRegister{DeviceKey: auth.RealApp().Public(h.Key), Model: h.Model, Lat: h.Lat, Lon: h.Lon}
	if p.Model == (market.ID{}) {
		if p.Model, err = onlyModel(ctx, c, maker.Number); err != nil {
			return err
		}
	}
	var model struct{ Caps uint32 }
	if err := ask(ctx, c, fmt.Sprintf("/v1/models/%x", p.Model), &model); err != nil {
		return err
	}
	p.Caps = model.Caps
	td, err := describe()
	if err != nil {
		return err
	}
	if p.TDHash, err = c.PutThing(ctx, td, p.Model); err != nil {
		return err
	}
	_, err = maker.Send(ctx, p, market.Signer{Role: market.RoleOwner, Account: owner.Number, Seed: *h.Owner}, market.Signer{Role: market.RoleDevice, Seed: h.Key})
	return err
}

func onlyModel(ctx context.Context, c *client.Client, maker uint64) (market.ID, error) {
	var models []market.ID
	_, err := all(ctx, c, "/v1/models?limit=500", func(m struct {
		Model id
		OEM   uint64 `json:",string"`
	},
	) {
		if m.OEM == maker {
			models = append(models, market.ID(m.Model))
		}
	})
	if err == nil && len(models) != 1 {
		return market.ID{}, fmt.Errorf("account %d has %d models: specify the model of this device", maker, len(models))
	}
	return append(models, market.ID{})[0], err
}
