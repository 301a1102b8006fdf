// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/internal/api"
	"github.com/edgebft/edgebft/portal/internal/epcis"
	"github.com/edgebft/edgebft/portal/internal/portaltest"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

// The accounts of a tier2Fixture. poorAccount has 1 token, and the others have 3,000.
const (
	buyerAccount uint64 = iota + 1
	sellerAccount
	strangerAccount
	poorAccount
)

const (
	palletURN  = "urn:epc:id:sscc:0614141.1234567890"
	palletLink = "https://firm.example/00/106141412345678908"
)

// tier2Fixture is a portal over an in-process ledger.
type tier2Fixture struct {
	*testing.T
	*portaltest.Cluster
	url    string
	minute int
}

func newTier2Fixture(t *testing.T, rules uint8) *tier2Fixture {
	scheme := auth.RealApp()
	g := &market.Genesis{Chain: 7, Rules: rules, F: 1, Replicas: []uint64{11, 12, 13, 14}}
	for _, n := range []uint64{buyerAccount, sellerAccount, strangerAccount, poorAccount, 11, 12, 13, 14} {
		g.Accounts = append(g.Accounts, market.GenesisAccount{
			ID: n, Key: scheme.Public(seedOf(n)), Balance: 3000, Roles: market.Meter | market.MarketOp,
		})
	}
	g.Accounts[poorAccount-1].Balance = 1
	c := portaltest.New(t, g, scheme)
	h, err := api.New(c.Ledger, c, api.Options{
		Log: slog.New(slog.DiscardHandler), Reads: 1e6, Writes: 1e6, Origin: func() time.Time { return time.Unix(3600, 0) },
	})
	require.NoError(t, err)
	s := httptest.NewServer(h)
	t.Cleanup(s.Close)
	return &tier2Fixture{T: t, Cluster: c, url: s.URL}
}

func (d *tier2Fixture) user(n uint64) *User { return &User{Portal: d.url, Key: seedOf(n)} }

func (d *tier2Fixture) submit(n uint64, p market.Payload) {
	_, a, err := d.user(n).login(d.Context())
	require.NoError(d, err)
	_, err = a.Send(d.Context(), p)
	require.NoError(d, err)
}

func (d *tier2Fixture) order(name string, payee uint64) (ParcelOrder, error) {
	e := Escrow{User: *d.user(buyerAccount), Parcel: name, Payee: payee, Amount: 1000, Within: 90 * time.Minute}
	return e.Place(d.Context())
}

func (d *tier2Fixture) pallet() parcel {
	v, err := connectPortal(d.Context(), d.url)
	require.NoError(d, err)
	p, err := v.findParcel(d.Context(), buyerAccount, palletURN)
	require.NoError(d, err)
	return p
}

// eventsFromScript reads a script of events, "STEP NAME [CHILD...]; ...". P and L are two names of the pallet, and I is
// an SGTIN. A step with the prefix "warm-" has a temperature.
func (d *tier2Fixture) eventsFromScript(script string) Events {
	var events []string
	names := strings.NewReplacer("P", palletURN, "L", palletLink, "I", "urn:epc:id:sgtin:9521234.000001.")
	for line := range strings.SplitSeq(names.Replace(script), ";") {
		words := strings.Fields(line)
		step, warm := strings.CutPrefix(words[0], "warm-")
		body := fmt.Sprintf(`"type":"ObjectEvent","epcList":["%s"]`, strings.ReplaceAll(words[1], "+", `","`))
		if len(words) > 2 {
			body = fmt.Sprintf(`"type":"AggregationEvent","parentID":%q,"childEPCs":["%s"]`,
				words[1], strings.Join(words[2:], `","`))
		}
		if warm {
			body += `,"sensorElementList":[{"sensorReport":[{"type":"Temperature","value":9,"uom":"CEL"}]}]`
		}
		action := "ADD"
		if step == "unpacking" {
			action = "DELETE"
		}
		d.minute++
		events = append(events, fmt.Sprintf(`{%s,"action":%q,"bizStep":%q,"eventTime":"2026-03-01T08:%02d:00Z",
			"eventTimeZoneOffset":"+00:00"}`, body, action, step, d.minute))
	}
	name := filepath.Join(d.TempDir(), "events.json")
	text := `{"type":"EPCISDocument","epcisBody":{"eventList":[` + strings.Join(events, ",") + `]}}`
	require.NoError(d, os.WriteFile(name, []byte(text), 0o600))
	list, err := ReadEvents(name)
	require.NoError(d, err)
	return list
}

// anchor interrupts the carrier after each transaction and reruns it until it sends nothing.
func (d *tier2Fixture) anchor(n uint64, c Carrier, script string) (err error) {
	c.User = *d.user(n)
	for list, interrupted := d.eventsFromScript(script), true; interrupted; {
		ctx, cancel := context.WithCancel(d.Context())
		c.OnEvent = func(r EventResult) {
			if r.Status == eventAnchored {
				cancel()
			}
		}
		err = c.Anchor(ctx, list)
		interrupted = ctx.Err() != nil
		cancel()
	}
	return err
}

func TestCarrierIsPaidForExportedFiles(t *testing.T) {
	for _, c := range []struct {
		rules uint8
		files string
		sent  int
		items uint16
	}{
		{5, "commissioning I1+I2+P; packing P I1 I2; shipping L", 3, 2},
		{4, "commissioning I1+I2+P; packing P I1 I2; shipping L", 2, 2},
		{5, "commissioning I1+I2+P | packing P I1 I2 | storing P | shipping P", 3, 2},
		{4, "commissioning P | packing P I1 I2 | shipping P", 2, 0},
		{5, "packing P I1 I3; packing L I2; unpacking P I3; shipping P+I1", 2, 2},
		{5, "packing I1 a:1; packing P I1 I2; commissioning b:1; shipping P+b:1", 2, 2},
		{5, "warm-storing P; warm-shipping P I1 I2", 3, 2},
	} {
		t.Run(fmt.Sprint(c.rules, c.files), func(t *testing.T) {
			d := newTier2Fixture(t, c.rules)
			_, err := d.order("(00)106141412345678908", sellerAccount)
			require.NoError(t, err)
			for script := range strings.SplitSeq(c.files, "|") {
				require.NoError(t, d.anchor(sellerAccount, Carrier{}, script))
			}
			require.Equal(t, 1+c.sent, d.Sent())
			require.NoError(t, d.anchor(buyerAccount, Carrier{},
				"receiving c:1; warm-receiving L I1 (01)09521234000013(21)2; unpacking P I1; shipping P"))
			require.Equal(t, 2+c.sent, d.Sent())
			p := d.pallet()
			require.Equal(t, []any{c.items, uint64(1000)}, []any{p.EpcCount, p.escrow.Paid})
		})
	}
}

func TestCarrierSendsNothingIfAnEventWouldFail(t *testing.T) {
	d := newTier2Fixture(t, 5)
	o, err := d.order(palletURN, 0)
	require.NoError(t, err)
	require.Contains(t, o.Warning, "--payee")
	require.EqualValues(t, 2, o.Deposit)
	_, err = d.order("b:1", sellerAccount)
	require.NoError(t, err)
	require.NoError(t, d.anchor(strangerAccount, Carrier{}, "shipping P I1"))
	before := d.Sent()
	for _, c := range []struct {
		sender      uint64
		carrier     Carrier
		last, cause string
	}{
		{sellerAccount, Carrier{}, "shipping P", "account 3 has the parcel"},
		{sellerAccount, Carrier{}, "receiving P", "not in transit"},
		{sellerAccount, Carrier{}, "shipping a:1", "--to"},
		{sellerAccount, Carrier{To: 99}, "shipping a:1", "account 99 does not exist"},
		{sellerAccount, Carrier{Sensor: 99}, "storing a:1", "account 99 does not exist"},
		{poorAccount, Carrier{}, "commissioning a:2", "has 1 tokens and needs 2"},
		{strangerAccount, Carrier{}, "shipping b:1", "the escrow pays account 2"},
		{strangerAccount, Carrier{}, "packing P I2", "repacking"},
		{buyerAccount, Carrier{}, "receiving P I2", "contents differ"},
		{buyerAccount, Carrier{}, "receiving P", "account 3 shipped"},
		{buyerAccount, Carrier{Payees: []uint64{sellerAccount}}, "receiving P", "account 3 shipped"},
	} {
		require.ErrorContains(t, d.anchor(c.sender, c.carrier, "commissioning a:1;"+c.last), c.cause)
		require.Equal(t, before, d.Sent(), c.cause)
	}
	require.NoError(t, d.anchor(buyerAccount, Carrier{Payees: []uint64{strangerAccount}}, "receiving P"))
	require.EqualValues(t, 1000, d.pallet().escrow.Paid)
}

func TestParcelUnderItsLiteralIDIsFound(t *testing.T) {
	d := newTier2Fixture(t, 5)
	a := d.eventsFromScript("packing P I1")[0].Anchor
	d.submit(strangerAccount, &a) // claims the canonical ID
	a.Parent, a.EpcRoot = epcis.LiteralID(palletURN), sha256.Sum256([]byte("urn:epc:id:sgtin:9521234.000001.1"))
	d.submit(sellerAccount, &a)
	o, err := d.order(palletURN, sellerAccount)
	require.NoError(t, err)
	require.Equal(t, a.Parent, o.Parcel)
	require.NoError(t, d.anchor(sellerAccount, Carrier{}, "shipping P"))
	require.NoError(t, d.anchor(buyerAccount, Carrier{}, "receiving P I1"))
	require.EqualValues(t, 1000, d.pallet().escrow.Paid)
}

func TestEscrowNamesTheCustodian(t *testing.T) {
	d := newTier2Fixture(t, 5)
	require.NoError(t, d.anchor(sellerAccount, Carrier{}, "commissioning P"))
	_, err := d.order(palletLink, strangerAccount)
	require.ErrorContains(t, err, "account 2 has the parcel")
	_, err = d.order(palletLink, 0)
	require.NoError(t, err)
	require.Equal(t, sellerAccount, d.pallet().escrow.Payee)
}

func TestReceiptWithoutPayeeNeedsTheSellersDocument(t *testing.T) {
	trip := func(d *tier2Fixture, account uint64, name, dir string) *Trip {
		return &Trip{Carrier: Carrier{User: *d.user(account), To: buyerAccount}, Parcel: name, Save: dir}
	}
	// copyHash lets the stranger ship the pallet with the hash of a document that the buyer holds.
	copyHash := func(d *tier2Fixture, dir, name string, author uint64) {
		text, events, err := trip(d, author, name, dir).buildEvent(epcis.AccountURI(7, author), market.Shipping, time.Now(), 0)
		require.NoError(d, err)
		require.NoError(d, os.WriteFile(filepath.Join(dir, "shipping.json"), text, 0o600))
		require.NoError(d, d.anchor(strangerAccount, Carrier{}, "commissioning P"))
		a := events[0].Anchor
		a.Parent, a.ReadPoint = d.pallet().id, buyerAccount
		d.submit(strangerAccount, &a)
	}
	for name, ship := range map[string]func(d *tier2Fixture, dir string){
		"no document": func(d *tier2Fixture, _ string) {
			require.NoError(d, trip(d, strangerAccount, palletURN, d.TempDir()).Ship(d.Context()))
		},
		"the seller's hash":     func(d *tier2Fixture, dir string) { copyHash(d, dir, palletURN, sellerAccount) },
		"another parcel's hash": func(d *tier2Fixture, dir string) { copyHash(d, dir, "b:1", strangerAccount) },
	} {
		t.Run(name, func(t *testing.T) {
			d, dir := newTier2Fixture(t, market.MaxRules()), t.TempDir()
			_, err := d.order(palletURN, 0)
			require.NoError(t, err)
			ship(d, dir)
			require.ErrorContains(t, trip(d, buyerAccount, palletURN, dir).Receive(t.Context()), "--payee 3")
			require.Zero(t, d.pallet().escrow.Paid)
		})
	}
	for rules := uint8(4); rules <= market.MaxRules(); rules++ {
		d, dir := newTier2Fixture(t, rules), t.TempDir()
		_, err := d.order(palletURN, 0)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(filepath.Join(dir, "notes.json"), []byte("{"), 0o600))
		require.NoError(t, trip(d, sellerAccount, palletURN, dir).Ship(t.Context()))
		buyer := trip(d, buyerAccount, palletLink, dir)
		buyer.Payees = []uint64{strangerAccount}
		require.ErrorContains(t, buyer.Receive(t.Context()), "account 2 shipped", "--payee overrides the document")
		buyer.Payees = nil
		require.NoError(t, buyer.Receive(t.Context()))
		require.EqualValues(t, 1000, d.pallet().escrow.Paid)
	}
}
