// SPDX-License-Identifier: Apache-2.0

package demo

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/portal"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/workloads/market"
)

// party is a simulated participant in the camera services. It has enough tokens for about a day.
type party struct {
	name          string
	role          uint16
	tokens, price uint64

	portal.User
	account *client.Account
}

// firstOrg is the first party's organisation number. Each party has its own organisation, because voters must be
// independent.
const firstOrg = 1001

// runServices runs the cameras and thermometers, the weather station, the providers and the verifiers.
func (t *town) runServices(ctx context.Context) error {
	maker, city := &party{name: "optics", role: market.OEM, tokens: 100}, &party{name: "city", tokens: 50_000}
	providers := []*party{
		{name: "streetcam", role: market.Provider, tokens: 6000, price: 10},
		{name: "clearview", role: market.Provider, tokens: 6000, price: 11},
		{name: "watchtower", role: market.Provider, tokens: 6000, price: 12},
	}
	var voters []*party
	for i := range 3 {
		voters = append(voters, &party{name: fmt.Sprint("voter-", i), role: market.Voter, tokens: 1000})
	}
	for i, p := range slices.Concat([]*party{maker, city}, providers, voters) {
		if err := t.setUpParty(ctx, p, firstOrg+uint32(i)); err != nil {
			return fmt.Errorf("%s: %w", p.name, err)
		}
	}
	for _, model := range []*market.ModelPut{thermometerModel, cameraModel} {
		if _, err := maker.account.Send(ctx, model); err != nil {
			return err
		}
	}
	key, err := loadOrCreateKey(t.keysDir, "auditor")
	if err != nil {
		return err
	}
	auditor := &party{name: "auditor", User: portal.User{Portal: t.url, Key: key}}
	sensors, hires, err := t.chooseSensors(ctx)
	if err != nil {
		return err
	}
	var all errgroup.Group
	start := func(name string, run func(context.Context) error) { all.Go(nonFatalTask(ctx, t.log, name, run)) }
	start("the weather station", func(ctx context.Context) error { return t.runWeatherStation(ctx, maker.Key) })
	scenario := &cameraScenario{client: city, auditorKey: auditor.Key, log: t.log}
	if hires {
		start("the city's camera service", scenario.run)
	}
	// serve starts the providers for one camera. If a provider owns the camera, only that provider offers it. Otherwise
	// all providers offer to operate it.
	serve := func(x *sensor, device market.ID) {
		if x.owner == city.name && !hires {
			scenario.device = device
			start("the city's camera service", scenario.run)
		}
		operators, inScenario := providers, x.owner == city.name
		if i := slices.IndexFunc(providers, func(p *party) bool { return p.name == x.owner }); i >= 0 {
			operators, inScenario = providers[i:i+1], true
		}
		for _, p := range operators {
			camera := portal.SimulatedCamera(resolution)
			if inScenario {
				camera = scenario.camera(p.account.Number)
			}
			start(p.name, (&portal.Provider{
				Portal: t.url, Key: p.Key, Device: device, Price: p.price, MaxStake: 2 * p.tokens,
				Resolution: resolution, Camera: camera, Logger: t.log,
			}).Run)
		}
	}
	for _, p := range append([]*party{auditor}, voters...) {
		state, err := verifierStateFile(t.keysDir, p.name)
		if err != nil {
			t.log.Warn("cannot resume the earlier observations of "+p.name, "error", err)
		}
		start(p.name, (&portal.Verifier{User: p.User, State: state, KeepSeats: true, Logger: t.log}).Run)
	}
	for _, x := range sensors {
		start(x.title, func(ctx context.Context) error {
			return t.runSensor(ctx, &x, maker.Key, func(device market.ID) {
				if x.model == cameraModel {
					serve(&x, device)
				}
			})
		})
	}
	return all.Wait()
}

// fetchRulesVersion returns the rules version of a portal's ledger.
func fetchRulesVersion(ctx context.Context, url string) (int64, error) {
	var x struct{ Params map[string]json.Number }
	err := client.New(url).Get(ctx, "/v1/params", &x)
	rules, _ := x.Params[market.RulesVersion.String()].Int64()
	return rules, err
}

// chooseSensors returns the demo's sensors, and whether the ledger's rules let a client rent a provider's camera.
func (t *town) chooseSensors(ctx context.Context) (sensors []sensor, hires bool, err error) {
	rules, err := fetchRulesVersion(ctx, t.url)
	if err != nil {
		return nil, false, err
	}
	sensors, hires = allSensors, rules >= 6
	if _, err := os.Stat(filepath.Join(t.keysDir, cityCamera.keyName+founders.KeySuffix)); err == nil || !hires {
		sensors = append(slices.Clone(sensors), cityCamera)
	}
	return sensors, hires, nil
}

// setUpParty creates a party's key and funded account, and deposits a voter's stake. It skips the steps that an earlier
// run completed.
func (t *town) setUpParty(ctx context.Context, p *party, org uint32) (err error) {
	o := portal.Opening{Portal: t.url, Tokens: p.tokens}
	if o.Registrar, err = loadOrCreateKey(t.keysDir, "registrar"); err != nil {
		return err
	}
	if o.Key, err = loadOrCreateKey(t.keysDir, p.name); err != nil {
		return err
	}
	p.User = portal.User{Portal: t.url, Key: o.Key}
	c := client.New(t.url)
	if p.account, err = c.Account(ctx, p.Key); err != nil {
		registrar, err := c.Account(ctx, o.Registrar)
		if err != nil {
			return err
		}
		open := &market.AccountOpen{
			Key: market.Key(founders.Seed(p.Key).Public()), Scheme: market.SchemeEd25519, Roles: p.role, Org: org,
		}
		if _, err := registrar.Send(ctx, open, market.Signer{Role: market.RoleNewKey, Seed: p.Key}); err != nil {
			return err
		}
		if p.account, err = c.Account(ctx, p.Key); err != nil {
			return err
		}
	}
	if _, err := o.Open(ctx); err != nil || p.role != market.Voter {
		return err
	}
	var x struct {
		Balance, FreeStake uint64 `json:",string"`
	}
	if err = c.Get(ctx, fmt.Sprintf("/v1/accounts/%d", p.account.Number), &x); err == nil && x.FreeStake == 0 {
		_, err = p.account.Send(ctx, &market.StakeDeposit{Amount: x.Balance / 2})
	}
	return err
}
