// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"crypto/sha256"
	"fmt"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

// Maker adds device models and certifies devices. A model is given by its ID or by a name of the maker's choice.
type Maker struct{ User }

// connect returns the maker's account and the ID of a model; an empty name selects the maker's only model.
func (m *Maker) connect(ctx context.Context, name string) (v *portalSession, a *client.Account, model market.ID, err error) {
	v = &portalSession{client: client.New(m.Portal)}
	if err = v.client.Get(ctx, "/v1/status", &v.status); err == nil {
		a, err = v.loginWithRole(ctx, m.Key, "maker")
	}
	if err != nil {
		return nil, nil, model, err
	}
	if name == "" {
		model, err = soleModelOf(ctx, v.client, a.Number)
	} else if model, err = ParseID(name); err != nil {
		sum := sha256.Sum256(fmt.Appendf(nil, "edgebft/model/v1/%d/%s", a.Number, name))
		model, err = market.ID(sum[:16]), nil
	}
	return v, a, model, err
}

// PutModel adds a model, or changes its class and capabilities for future registrations. It returns the model's ID.
func (m *Maker) PutModel(ctx context.Context, name, class string, capabilities []string) (market.ID, error) {
	v, a, model, err := m.connect(ctx, name)
	if err != nil {
		return model, err
	}
	var names vocabulary
	if err := getWithRetry(ctx, v.client, "/v1/vocabulary", &names); err != nil {
		return model, err
	}
	var old struct{ TDSchema hash }
	if err := getWithRetry(ctx, v.client, fmt.Sprintf("/v1/models/%x", model), &old); err != nil && !isNotFound(err) {
		return model, err
	}
	p := &market.ModelPut{Model: model, TDSchema: market.Hash(old.TDSchema)}
	if p.Class, err = numberOf(names.Classes, "class", class, 16); err != nil {
		return model, err
	}
	for _, capability := range capabilities {
		bit, err := numberOf(names.Capabilities, "capability", capability, 5)
		if err != nil {
			return model, err
		}
		p.Caps |= 1 << bit
	}
	_, err = a.Send(ctx, p)
	return model, err
}

// Model returns the ID of an existing model.
func (m *Maker) Model(ctx context.Context, name string) (market.ID, error) {
	_, model, err := m.findModel(ctx, name)
	return model, err
}

func (m *Maker) findModel(ctx context.Context, name string) (*portalSession, market.ID, error) {
	v, _, model, err := m.connect(ctx, name)
	if err == nil && isNotFound(getWithRetry(ctx, v.client, fmt.Sprintf("/v1/models/%x", model), new(struct{}))) {
		err = fmt.Errorf("this maker has no model %q: check the name, or add it with portal maker model", name)
	}
	return v, model, err
}

// Certify issues the certificate for a device's public key. It sends no transaction.
func (m *Maker) Certify(ctx context.Context, name string, device market.Key) (*DeviceCertificate, error) {
	v, model, err := m.findModel(ctx, name)
	if err != nil {
		return nil, err
	}
	d := &DeviceCertificate{chainID: v.Chain, model: model, key: device}
	d.signature = market.Sig(auth.RealApp().Sign(m.Key, d.signedMessage()))
	return d, d.check(ctx, v.client, device)
}
