// SPDX-License-Identifier: Apache-2.0

package api

import (
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/python"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/internal/plain"
	"github.com/edgebft/edgebft/portal/internal/thing"
	"github.com/edgebft/edgebft/workloads/market"
)

// eventsOf returns type, account, counterparty and amount of the events that f causes.
func (b *fixture) eventsOf(f func()) (list []string) {
	from := b.Ledger.LastEvent()
	f()
	events, _, _ := b.Ledger.Events(from, 100, nil)
	for _, e := range events {
		require.Contains(b, eventTypes, e.Type)
		list = append(list, fmt.Sprintf("%s %d %d %d", e.Type, e.Account, e.Counterparty, e.Amount))
	}
	return list
}

func (b *fixture) requireEvents(op []byte, events ...string) {
	b.Helper()
	require.ElementsMatch(b, events, b.eventsOf(func() { b.send(op) }))
}

func TestSaleEndsGrantsAndGateway(t *testing.T) {
	b, device := newStationFixture(t, func(g *market.Genesis) { g.Accounts[len(g.Accounts)-1].Roles = market.Gateway })
	b.requireEvents(b.signedTx(owner, &market.GatewaySet{Device: device, Gateway: 6}), "gatewaySet 3 6 0")
	b.requireEvents(b.signedTx(owner, &market.DeviceCheckIn{Device: device, WindowMS: 5}), "deviceCheckedIn 3 0 0")
	var topic market.ID
	for i := range byte(2) {
		topic = b.create("topic", owner, &market.TopicPut{Device: device, Topic: market.Hash{i}, Kind: market.Live, UnitMS: 9000})
		for _, account := range []uint64{owner, maker} {
			b.send(b.signedTx(account, &market.AccessBuy{Topic: topic, Units: 1}))
		}
	}
	holders := func() (list []any) {
		for next, more := "", true; more; {
			page := b.get(fmt.Sprintf("/v1/devices/%x/grants?limit=1&after=%s", device, next))
			for _, g := range page["items"].([]any) {
				list = append(list, g.(map[string]any)["account"])
			}
			next, more = page["next"].(string)
		}
		return list
	}
	require.Equal(t, []any{"2", "3", "2", "3"}, holders())
	b.requireStatus(422, "GET", fmt.Sprintf("/v1/devices/%x/grants?after=x", device), "")
	var d market.Device
	b.Ledger.View(func(v *ledger.View) { d, _ = v.Device(device) })
	sale := func(until uint64) []byte {
		return b.signedTx(owner, &market.OwnershipTransfer{Device: device, PrevLink: d.Head, To: buyer, GrantsUntil: until},
			market.Signer{Role: market.RoleCounterparty, Account: buyer, Seed: seedOf(buyer)})
	}
	require.Contains(t, b.requireStatus(409, "POST", "/v1/transactions", string(sale(8999)))["detail"], "grantsUntil")
	b.requireEvents(sale(9000), "deviceSold 4 3 0", "deviceCheckedOut 4 0 0", "gatewaySet 4 0 0",
		"topicSuspended 4 0 0", "topicSuspended 4 0 0", "accessEnded 3 0 0", "accessEnded 3 0 0")
	require.Equal(t, []any{"2", "2"}, holders())
}

func TestEventsOfDepositsAndFees(t *testing.T) {
	b, station := newStationFixture(t, nil)
	tick := func(now uint64) []string { return b.eventsOf(func() { b.tickTo(now) }) }
	escrow := &market.ShipmentEscrow{Parcel: market.ID{1}, Consignee: buyer, Payee: owner, Amount: 50, Deadline: 1000}
	b.requireEvents(b.signedTx(buyer, escrow), "shipmentLocked 4 3 50")
	require.Equal(t, "1", b.getItems("/v1/accounts/3/shipments")[0].(map[string]any)["deposit"])
	b.send(b.signedTx(owner, &market.TariffPut{Station: station}))
	b.send(b.signedTx(buyer, &market.SessionReserve{Station: station, Revision: 1, MaxCost: 10, Expires: 1000}))
	b.send(b.signedTx(6, &market.SlotOpen{Gate: 1000, Cap: 20}))
	b.send(b.signedTx(owner, &market.EnergyOrder{Side: market.Sell, Wh: 1000, Price: 5}))
	b.send(b.signedTx(buyer, &market.EnergyOrder{Side: market.Buy, Wh: 1000, Price: 5}))
	require.Subset(t, b.get("/v1/totals")["pots"], map[string]any{"shipments": "51", "orders": "25"})
	require.Subset(t, tick(2000), []string{"shipmentRefunded 4 3 50", "noShowCharged 4 3 1", "sessionExpired 4 3 9"})
	require.Equal(t, "1", b.getItems("/v1/accounts/3/income")[0].(map[string]any)["charging"])
	escrow.Deadline = 5000
	b.requireEvents(b.signedTx(buyer, escrow), "shipmentLocked 4 3 50")

	e := &market.EpcisAnchor{EventType: market.AggregationEvent, Action: market.ActionAdd, BizStep: market.Commissioning, Parent: escrow.Parcel}
	b.requireEvents(b.signedTx(owner, e), "parcelCommissioned 3 0 0")
	e.EventHash, e.EpcRoot, e.EpcCount = market.Hash{1}, market.Hash{2}, 1
	b.requireEvents(b.signedTx(owner, e), "parcelPacked 3 0 0")
	require.Contains(t, append(tick(1<<40), tick(1<<41)...), "collateralForfeited 3 0 20")
}

func TestRemediesFollowTheRules(t *testing.T) {
	for r := range remediesSinceVersion5 {
		require.Contains(t, r.txType.Refusals(), r.code, r.txType)
	}
	b, device := newStationFixture(t, func(g *market.Genesis) { g.Rules = 4 })
	require.NotContains(t, b.get(fmt.Sprintf("/v1/devices/%x", device)), "windowMs")
	op := b.signedTx(owner, &market.DeviceCheckIn{Device: device, WindowMS: 5})
	require.Contains(t, b.requireStatus(400, "POST", "/v1/transactions", string(op))["detail"], "--rules 5")
	b.Ledger.View(func(v *ledger.View) {
		for _, kind := range []market.Type{market.TypeBidCommit, market.TypeBidReveal, market.TypeAuctionOpen} {
			_, remedy := explainRejection(v, kind, market.ErrEscrow)
			require.NotContains(t, remedy, "tariff")
		}
	})
}

func TestActivity(t *testing.T) {
	b, device := newStationFixture(t, nil)
	path, o := fmt.Sprintf("/v1/devices/%x/activity", device), &b.Handler.(*server).options
	b.requireStatus(404, "GET", path, "")
	now, at := time.Now(), time.Time{}
	o.Now = func() time.Time { return now }
	o.LastHeard = func(market.ID) (time.Time, time.Time) { return at, now.Add(-time.Minute) }
	require.Equal(t, map[string]any{"heard": false, "silentMs": "60000"}, b.get(path))
	things, err := thing.Open(t.TempDir(), 1<<20)
	require.NoError(t, err)
	b.Handler.(*server).descriptionStore, o.Broker = things, new(Broker)
	for key, status := range map[string]int{strings.Repeat("A", 43): 200, "another": 404} {
		hash, err := things.Put(fmt.Appendf(nil, `{"securityDefinitions":{"paid":{"edge:brokerKey":%q}}}`, key), now, nil)
		require.NoError(t, err)
		b.send(b.signedTx(owner, &market.DeviceDescribe{Device: device, TDHash: hash}))
		b.requireStatus(status, "GET", path, "")
	}
	at = now.Add(-time.Second)
	require.Equal(t, map[string]any{"heard": true, "silentMs": "1000"}, b.get(path))
}

func TestQuietStreamResumesFromItsFirstID(t *testing.T) {
	b := newFixture(t)
	s := httptest.NewServer(b)
	defer s.Close()
	b.send(b.signedTx(owner, &market.Transfer{To: buyer, Amount: 1}))
	res, err := s.Client().Get(s.URL + "/v1/events")
	require.NoError(t, err)
	var id string
	_, err = fmt.Fscanf(res.Body, "id: %s", &id)
	require.NoError(t, res.Body.Close())
	require.NoError(t, err)
	b.send(b.signedTx(owner, &market.Transfer{To: buyer, Amount: 2}))
	l, leave := b.listen(s.URL, "", "Last-Event-ID", id)
	defer leave()
	require.Contains(t, l.nextBlock(), `"amount":"2"`)
}

func TestDocumentDescribesEveryBody(t *testing.T) {
	b := newFixture(t, func(o *Options) { o.Things, o.Live = t.TempDir(), new(Live) })
	for path, item := range b.get("/openapi.json")["paths"].(map[string]any) {
		for _, op := range item.(map[string]any) {
			for status, response := range op.(map[string]any)["responses"].(map[string]any) {
				content, _ := response.(map[string]any)["content"].(map[string]any)
				require.True(t, len(content) > 0 || status == "204", "%s %s", path, status)
				for name, media := range content {
					require.Contains(t, media, "schema", path)
					require.Equal(t, name == octetStream, strings.Contains(fmt.Sprint(media), "format:binary"), path)
				}
			}
		}
	}
	doc := b.Handler.(*server).api.OpenAPI()
	for i, kind := range market.Types() {
		variant := doc.Components.Schemas.Map()["Wish"].OneOf[i].Properties
		require.Equal(t, []any{plain.Name(kind)}, variant["type"].Enum)
		require.NotEmpty(t, doc.Components.Schemas.SchemaFromRef(variant["payload"].Ref).Properties)
	}
}

func TestOptionalFieldsInPython(t *testing.T) {
	testenv.Needs(t, "Python with cryptography")
	script, want := "import sys\nsys.path.insert(0, '../../../python')\nfrom marketplace import encode_payload\n", ""
	for fields, p := range map[string]market.Payload{
		"1, 2, b''":          &market.AccessBuy{Units: 1, MaxTotal: 2},
		"1, 2, b'', 0, 0":    &market.AccessBuy{Units: 1, MaxTotal: 2},
		"1, 2, b'', 3":       &market.AccessBuy{Units: 1, MaxTotal: 2, UnitMS: 3},
		"0, 0, 0, 0, 7":      &market.DeviceCheckIn{WindowMS: 7},
		"0, 0, 0, 0, 0, 7":   &market.ShipmentEscrow{Payee: 7},
		"bytes(32), 1, 2, 3": &market.OwnershipTransfer{To: 1, Price: 2, GrantsUntil: 3},
		"6":                  &market.GatewaySet{Gateway: 6},
	} {
		b, err := market.AppendPayload(nil, p)
		require.NoError(t, err)
		script += fmt.Sprintf("code, b = encode_payload('%s', [bytes(16), %s])\nprint(code, b.hex())\n", p.Type(), fields)
		want += fmt.Sprintf("%d %x\n", p.Type(), b)
	}
	require.Equal(t, want, python.Run(t, []string{"cryptography"}, script))
}
