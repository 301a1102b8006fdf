// SPDX-License-Identifier: Apache-2.0

package api

import (
	"fmt"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/internal/portaltest"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

// newStationFixture returns a fixture in which the account owner has a checked-in device.
func newStationFixture(t *testing.T, edit func(*market.Genesis)) (*fixture, market.ID) {
	scheme := auth.RealApp()
	g := genesis(scheme)
	g.Rules = market.MaxRules()
	g.Devices = []market.GenesisDevice{{Key: market.Key{1}, Model: market.ID{0x4D}, Owner: owner, CheckedIn: true}}
	g.Accounts = append(g.Accounts, market.GenesisAccount{ID: 6, Key: scheme.Public(seedOf(6)), Roles: market.MarketOp})
	if edit != nil {
		edit(g)
	}
	c := portaltest.New(t, g, scheme)
	h, err := New(c.Ledger, c, Options{Reads: 1e6, Writes: 1e6})
	require.NoError(t, err)
	return &fixture{t, c, h, scheme}, market.DeviceID(market.Key{1})
}

// create sends a transaction, and returns the ID in the named field of its result.
func (b *fixture) create(name string, account uint64, p market.Payload) (id market.ID) {
	b.Helper()
	require.NoError(b, fromHex(id[:], []byte(b.send(b.signedTx(account, p))["result"].(map[string]any)[name].(string))))
	return id
}

func (b *fixture) getItems(path string, args ...any) []any {
	b.Helper()
	return b.get(fmt.Sprintf(path, args...))["items"].([]any)
}

// A draft waits for the counterparty that the ledger expects, and rejects any other.
func TestDraftsWithPartner(t *testing.T) {
	b, station := newStationFixture(t, nil)
	b.send(b.signedTx(owner, &market.TariffPut{Station: station, KwhPrice: 25}))
	session := b.create("session", buyer, &market.SessionReserve{Station: station, Connector: 2, Revision: 1, MaxCost: 500, Expires: 1000})
	b.send(b.signedTx(owner, &market.SessionStart{Session: session}))
	require.Equal(t, []any{2.0}, b.getItems("/v1/stations")[0].(map[string]any)["occupied"])
	require.Len(t, b.getItems("/v1/devices/%x/sessions?state=active", station), 1)

	stop := &market.SessionStop{Session: session, MeterWh: 4000}
	require.Empty(t, b.requireStatus(200, "POST", "/v1/preview", string(b.signedTx(owner, stop)))["missing"], "a stop is valid without the driver")
	for partner, p := range map[uint64]market.Payload{buyer: stop, maker: &market.FeatureUnlock{Device: station, Feature: 7, Until: 9000, Price: 30}} {
		x, _, err := market.DecodeTx(b.signedTx(owner, p))
		require.NoError(t, err)
		path := "/v1/drafts/" + b.requireStatus(201, "POST", "/v1/drafts", string(x.Message()[len("BFTMKT/tx/v1"):]))["txid"].(string)
		sign := func(status int, role string, account uint64) {
			sig := b.scheme.Sign(seedOf(account), x.Message())
			b.requireStatus(status, "PUT", fmt.Sprintf("%s/signatures/%s-%d", path, role, account), string(sig[:]))
		}
		sign(200, "sender", owner)
		require.Equal(t, fmt.Sprint("signatures are missing: counterparty-", partner), b.requireStatus(409, "GET", path+"/transaction", "")["detail"])
		sign(200, "counterparty", partner)
		sign(403, "counterparty", registrar)
		w, _ := b.do("GET", path+"/transaction", "")
		b.send(w.Body.Bytes())
	}
	require.Empty(t, b.getItems("/v1/stations")[0].(map[string]any)["occupied"])
	require.Empty(t, b.getItems("/v1/devices/%x/sessions?state=active", station))
	for _, account := range []uint64{buyer, owner} {
		require.Len(t, b.getItems("/v1/accounts/%d/sessions?state=closed", account), 1)
	}
	require.Equal(t, "100", b.getItems("/v1/accounts/3/income")[0].(map[string]any)["charging"])
	require.Equal(t, "30", b.getItems("/v1/accounts/2/income")[0].(map[string]any)["features"])
}

func TestRemediesOfTier2(t *testing.T) {
	for r := range remediesByType {
		require.True(t, r.code.Refused() || slices.Contains(r.txType.Refusals(), r.code), "%v cannot get %v", r.txType, r.code)
	}
	b, device := newStationFixture(t, nil)
	cover := b.create("cover", owner, &market.CoverOpen{Insured: buyer, Device: device, Sum: 100})
	op := string(b.signedTx(owner, &market.CoverPay{Cover: cover, Minutes: 1}))
	require.Contains(t, b.requireStatus(200, "POST", "/v1/preview", op)["now"].(map[string]any)["remedy"], "Only the insured")
	require.Contains(t, b.requireStatus(422, "POST", "/v1/transactions", op)["detail"], "Only the insured")

	for how, edit := range map[string]func(*market.Genesis){
		"can enable it with edgebft portal param tier 2": func(g *market.Genesis) { g.Params = []market.GenesisParam{{Key: market.Tier, Value: 1}} },
		"cluster upgrade --rules 4":                      func(g *market.Genesis) { g.Rules = 3 },
	} {
		b, device = newStationFixture(t, edit)
		m := b.requireStatus(409, "POST", "/v1/transactions", string(b.signedTx(owner, &market.TariffPut{Station: device})))
		require.Contains(t, m["detail"], how)
		require.Equal(t, false, m["nonceUsed"])
	}
}

// Pages of one item cover the whole list, even if the first ID or number is zero.
func TestPagesOfParcels(t *testing.T) {
	b, _ := newStationFixture(t, nil)
	for i, e := range []market.EpcisAnchor{
		{BizStep: market.Commissioning},
		{BizStep: market.SensorReporting},
		{BizStep: market.Shipping, ReadPoint: buyer},
		{BizStep: market.Commissioning, Parent: market.ID{1}},
	} {
		e.EventType, e.Action, e.EventHash = market.ObjectEvent, market.ActionObserve, market.Hash{byte(i)}
		b.send(b.signedTx(owner, &e))
	}
	for path, want := range map[string]int{"/v1/parcels": 2, "/v1/accounts/4/parcels": 1, fmt.Sprintf("/v1/parcels/%x/events", market.ID{}): 3} {
		var all []any
		for next := ""; len(all) <= want; {
			m := b.get(path + "?limit=1" + next)
			if all = append(all, m["items"].([]any)...); m["next"] == nil {
				break
			}
			next = "&after=" + m["next"].(string)
		}
		require.Len(t, all, want, path)
		require.Equal(t, b.getItems("%s", path), all)
	}
}

// Tier 2 events reach the parties concerned:
//   - a household, when a clock tick fills its order
//   - a device, when firmware is announced for its model
//   - an insured account, when its paid minutes run out
func TestEventsOfTier2(t *testing.T) {
	b, device := newStationFixture(t, nil)
	b.send(b.signedTx(6, &market.SlotOpen{Market: 5, Gate: 1000, Cap: 40}))
	b.send(b.signedTx(owner, &market.EnergyOrder{Market: 5, Side: market.Sell, Wh: 900, Price: 10}))
	b.send(b.signedTx(buyer, &market.EnergyOrder{Market: 5, Side: market.Buy, Wh: 1200, Price: 30}))
	b.tickTo(1000)
	b.send(b.signedTx(maker, &market.FirmwareAnnounce{Model: market.ID{0x4D}, Version: 3}))
	cover := b.create("cover", owner, &market.CoverOpen{Insured: buyer, Device: device, Sum: 100})
	for range 2 {
		b.send(b.signedTx(buyer, &market.CoverPay{Cover: cover, Minutes: 1}))
	}
	b.tickTo(61_000)
	b.tickTo(121_000)
	s := httptest.NewServer(b)
	defer s.Close()
	for query, want := range map[string]string{
		"account=4":                      `"type":"orderFilled","applied":"4","time":"1000","account":"4","object":"00000005000000000000000000000000","amount":"18","market":5,"slot":"0","side":"buy","wh":"900"}`,
		fmt.Sprintf("device=%x", device): "event: firmwareAnnounced",
		"account=4&type=coverLapsed":     `"time":"121000"`,
	} {
		l, leave := b.listen(s.URL, "?after=3&"+query)
		got := l.nextBlock()
		leave()
		require.Contains(t, got, want)
	}
}
