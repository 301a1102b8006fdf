// SPDX-License-Identifier: Apache-2.0

package api

import (
	"bytes"
	"context"
	"crypto/x509"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net/http/httptest"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/internal/app/federation/fedapi"
	"github.com/edgebft/edgebft/internal/app/federation/fedtest"
	"github.com/edgebft/edgebft/internal/app/federation/relayer"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/internal/exchange"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/internal/portaltest"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/workloads/market"
)

const hubChain, siteChain = 1, 2

// federatedPortal is the portal of a hub or a site. Its clock is frozen, so its rate limiters never refill.
type federatedPortal struct {
	*fixture
	genesis    *market.Genesis
	validators *fedtest.Cluster
	local      *exchange.Local
}

func newFederatedPortal(t *testing.T, chain uint32) *federatedPortal {
	scheme := auth.RealApp()
	g := genesis(scheme)
	g.Chain, g.Rules, g.AdminQuorum = chain, fedapi.Rules, 1
	for i := range g.Accounts {
		if chain == hubChain {
			g.Accounts[i].Balance *= 1000
		}
	}
	c := portaltest.New(t, g, scheme)
	m := &federatedPortal{genesis: g, validators: fedtest.NewCluster(c.Keys)}
	m.local = &exchange.Local{
		Ledger: c.Ledger, Cluster: uint64(chain),
		Epochs: func() (*epoch.Record, []epoch.Link) { return m.validators.Validators().Record, nil },
		Submit: func(_ context.Context, op []byte) ([]byte, error) {
			results, err := c.Order(op)
			return results[0], err
		},
	}
	now := time.Now()
	h, err := New(c.Ledger, c, Options{Federation: m.startUplink(t, nil), Now: func() time.Time { return now }})
	require.NoError(t, err)
	m.fixture = &fixture{t, c, h, scheme}
	return m
}

func (m *federatedPortal) startUplink(t *testing.T, roots *x509.CertPool, hubs ...*url.URL) *exchange.Uplink {
	u := exchange.StartUplink(m.local, exchange.UplinkConfig{
		Hubs: hubs, Roots: roots, Portals: 1, Logger: slog.New(slog.DiscardHandler),
	})
	t.Cleanup(u.Close)
	return u
}

func newFederation(t *testing.T) (hub, site *federatedPortal) {
	hub, site = newFederatedPortal(t, hubChain), newFederatedPortal(t, siteChain)
	for _, m := range []*federatedPortal{site, hub} {
		m.execute(registrar, &market.SiteOpen{
			Hub: hubChain, HubValidators: hub.validators.Validators().Digest(), Backing: 9 * 1200,
			Site: siteChain, SiteValidators: site.validators.Validators().Digest(), Window: federation.MaxWindow,
		})
	}
	return hub, site
}

func (m *federatedPortal) order(op []byte) {
	results, err := m.Order(op)
	require.NoError(m, err)
	require.Equal(m, market.OK, market.CodeOf(results[0]))
}

func (m *federatedPortal) execute(account uint64, p market.Payload) {
	w := m.wallet(account)
	w.Chain = m.genesis.Chain
	op, err := w.Tx(p)
	require.NoError(m, err)
	m.order(op)
}

// pay sends tokens from the owner's account on this ledger to the buyer's account on the other ledger.
func (m *federatedPortal) pay(amount uint64) federation.Packet {
	p := &market.RemoteTransfer{
		Chain: hubChain + siteChain - m.genesis.Chain, Key: m.scheme.Public(seedOf(buyer)),
		Amount: amount,
	}
	m.execute(owner, p)
	return federation.Packet{
		Kind: federation.Payment, From: m.genesis.Chain, Account: owner, Nonce: m.wallet(owner).Nonce,
		To: p.Chain, Key: p.Key, Amount: amount,
	}
}

// forgeDelivery builds a delivery of arbitrary packets to the hub, and has this site's validators certify it.
func (m *federatedPortal) forgeDelivery(hub *federatedPortal, acks uint64, packets ...federation.Packet) (d *federation.Delivery) {
	k := federation.Pair{Local: hubChain, Remote: siteChain}
	hub.Ledger.View(func(v *ledger.View) { d = m.validators.Forge(k, v.Federation().Peer(k), acks, packets...) })
	return d
}

func (m *federatedPortal) requireExchangeStatus(status int, peer uint32, op []byte) {
	m.Helper()
	request := relayer.Request{Query: relayer.Query{Peer: peer, Chain: hubChain}, Op: op}
	m.requireStatus(status, "POST", fedapi.ExchangePath, string(request.Encode()))
}

func paymentsOf(l *ledger.Ledger, account uint64) (list []string) {
	l.View(func(v *ledger.View) {
		for _, p := range v.Payments(account) {
			list = append(list, strings.TrimSpace(fmt.Sprintln(p.State, p.Amount, p.Reason())))
		}
	})
	return list
}

func TestExchangeSubmitsOnlyValidOperations(t *testing.T) {
	hub, site := newFederation(t)
	d, height := site.forgeDelivery(hub, 0, site.pay(5)), hub.Ledger.Applied()
	valid := d.Encode()
	d.Certificate.Signatures[1][0]++
	hub.requireExchangeStatus(403, siteChain, d.Encode())
	hub.requireExchangeStatus(400, siteChain, valid[:len(valid)-1])
	hub.requireExchangeStatus(400, siteChain, make([]byte, relayer.MaxMessage))
	hub.requireExchangeStatus(400, siteChain, hub.signedTx(owner, &market.Transfer{To: buyer}))
	hub.requireExchangeStatus(404, 99, valid)
	site.requireExchangeStatus(409, siteChain, nil)
	hub.requireStatus(400, "POST", fedapi.ExchangePath, "")
	hub.Ledger.Distrust()
	hub.requireExchangeStatus(503, siteChain, valid)
	hub.Ledger.Trust()
	require.Equal(t, height, hub.Ledger.Applied())
	hub.requireExchangeStatus(200, siteChain, valid)
	hub.requireExchangeStatus(200, siteChain, valid)
	require.Equal(t, height+1, hub.Ledger.Applied())
}

func TestExchangeSubmitsConcurrentDuplicatesOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hub, site := newFederation(t)
		request := &relayer.Request{
			Query: relayer.Query{Peer: siteChain, Chain: hubChain},
			Op:    site.forgeDelivery(hub, 0, site.pay(5)).Encode(),
		}
		var submitted atomic.Int32
		submit, release := hub.local.Submit, make(chan struct{})
		hub.local.Submit = func(ctx context.Context, op []byte) ([]byte, error) {
			submitted.Add(1)
			<-release
			return submit(ctx, op)
		}
		var callers sync.WaitGroup
		for i := range 8 {
			ctx, disconnect := context.WithCancel(t.Context())
			defer disconnect()
			callers.Go(func() {
				_, _, err := hub.local.Serve(ctx, request)
				assert.Equal(t, i < 4, err != nil, err)
			})
			if synctest.Wait(); i < 4 {
				disconnect()
			}
		}
		close(release)
		callers.Wait()
		require.EqualValues(t, 1, submitted.Load())
	})
}

func TestSitesAtOneAddressHaveSeparateLimits(t *testing.T) {
	hub, site := newFederation(t)
	for range 100 {
		hub.requireExchangeStatus(404, 99, nil)
	}
	hub.requireExchangeStatus(429, 99, nil)
	for chain := uint32(1000); chain < 1256; chain++ {
		hub.execute(registrar, &market.SiteOpen{Hub: hubChain, Site: chain, Window: 1})
		for range exchangesPerSecond {
			hub.requireExchangeStatus(200, chain, nil)
		}
		hub.requireExchangeStatus(429, chain, nil)
	}
	for range 2 * exchangesPerSecond {
		hub.requireExchangeStatus(200, siteChain, site.forgeDelivery(hub, 0, site.pay(1)).Encode())
	}
}

func TestUplinkRelaysOverTLSWithAPrivateCA(t *testing.T) {
	hub, site := newFederation(t)
	server := httptest.NewUnstartedServer(hub)
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	t.Cleanup(server.Close)
	address, roots := &url.URL{Scheme: "https", Host: server.Listener.Addr().String()}, x509.NewCertPool()
	roots.AddCert(server.Certificate())
	site.pay(5)
	hub.pay(7)
	distrusting := site.startUplink(t, x509.NewCertPool(), address)
	require.Equal(t, fedapi.DestinationRefused, distrusting.Destination(t.Context(), 99).State, "the hub may decline the site")
	u := site.startUplink(t, roots, address)
	testenv.Eventually(t, "one uplink relays and the other fails", func() bool {
		return len(paymentsOf(site.Ledger, buyer)) > 0 && strings.Contains(distrusting.Status().Problem, "--hub-ca")
	})
	require.Equal(t, []string{"received 5"}, paymentsOf(hub.Ledger, buyer))
	require.Equal(t, []string{"handedOver 5"}, paymentsOf(site.Ledger, owner))
	require.Equal(t, fedapi.DestinationUnchecked, distrusting.Destination(t.Context(), 99).State)

	var metrics strings.Builder
	exchange.WriteMetrics(&metrics, new(u.Federation()))
	require.Contains(t, metrics.String(), "edgebft_portal_hub_up 1\n")
	page, err := os.ReadFile("../../../docs/reference/metrics.md")
	require.NoError(t, err)
	table := regexp.MustCompile(`# HELP (\w+) (.*)\n# TYPE \w+ (\w+)\n.*`).ReplaceAllString(metrics.String(),
		"| `$1` | $3 | $2 |")
	require.Contains(t, string(page), table)
}

func TestOnlyAnExactReturnMarksAPaymentAsReturned(t *testing.T) {
	hub, site := newFederation(t)
	exact := hub.pay(100)
	exact.Kind = federation.ReturnUnknownKey
	smaller, otherKey := exact, exact
	smaller.Amount, otherKey.Key = 1, market.Key{1}
	hub.order(site.forgeDelivery(hub, 1, smaller, otherKey).Encode())
	want := []string{"handedOver 100", "received 1 unmatchedReturn", "received 100 unmatchedReturn"}
	require.Equal(t, want, paymentsOf(hub.Ledger, owner))
	hub.order(site.forgeDelivery(hub, 1, exact, exact).Encode())
	want[0] = "returned 100 unknownKey"
	require.Equal(t, append(want, want[2]), paymentsOf(hub.Ledger, owner))
	returns := hub.Ledger.Recent(9, func(e *ledger.Event) bool { return e.Type == ledger.PaymentReturned })
	require.Len(t, returns, 1)
	require.Equal(t, "unknownKey", toEventJSON(&returns[0]).Reason)
}

func TestPaymentsSurviveARestartAndAStateTransfer(t *testing.T) {
	hub, site := newFederation(t)
	refund := hub.pay(1)
	refund.Kind = federation.ReturnUnknownKey
	for amount := range uint64(3) {
		hub.pay(2 + amount)
	}
	hub.order(site.forgeDelivery(hub, 1).Encode())
	reload := func() *ledger.Ledger {
		var file bytes.Buffer
		require.NoError(t, hub.Ledger.Save(&file))
		l, err := ledger.Load(&file, hub.genesis, hub.scheme)
		require.NoError(t, err)
		return l
	}
	for _, path := range []string{"/v1/accounts/3/payments?state=pending&", "/v1/federation/backlog/2?"} {
		listed := ""
		for next := any("0"); next != nil; {
			page := hub.get(fmt.Sprint(path, "limit=1&after=", next))
			listed, next = listed+page["items"].([]any)[0].(map[string]any)["amount"].(string), page["next"]
		}
		require.Equal(t, "234", listed)
	}
	lagging := reload()
	hub.Ledger = reload()
	hub.order(site.forgeDelivery(hub, 2, refund).Encode())
	hub.execute(registrar, &market.PeerFreeze{Peer: siteChain})
	require.Equal(t, []string{"returned 1 unknownKey", "handedOver 2", "frozen 3", "frozen 4"},
		paymentsOf(hub.Ledger, owner))

	late := hub.Late(t, hub.genesis)
	require.Equal(t, []string{"frozen 3", "frozen 4"}, paymentsOf(late, owner))
	late.View(func(v *ledger.View) { require.NoError(t, lagging.Adopt(&v.Certificate, v.State)) })
	require.Equal(t, []string{"frozen 3", "frozen 4"}, paymentsOf(lagging, owner), "the skipped blocks may have returns")
}

func TestPaymentHistoryEvictsOnlyEndedPayments(t *testing.T) {
	hub, site := newFederation(t)
	hub.pay(50_000)
	flood := site.pay(1)
	flood.Key = hub.scheme.Public(seedOf(owner))
	for range 65 {
		hub.order(site.forgeDelivery(hub, 0, slices.Repeat([]federation.Packet{flood}, federation.MaxPackets)...).Encode())
	}
	list := paymentsOf(hub.Ledger, owner)
	require.Equal(t, 1+1<<15, len(list))
	require.Equal(t, "pending 50000", list[0])
}

func TestIdentityRejectsWrongRecordsAndTerms(t *testing.T) {
	hub, site := newFederation(t)
	verify := func(edit func(*fedapi.LedgerIdentity)) error {
		x, err := site.local.Identity()
		require.NoError(t, err)
		edit(&x)
		_, err = x.Verify(site.get("/v1/federation")["fingerprint"].(string))
		return err
	}
	unchanged := func(*fedapi.LedgerIdentity) {}
	require.NoError(t, verify(unchanged))
	for message, edit := range map[string]func(*fedapi.LedgerIdentity){
		"fingerprint": func(x *fedapi.LedgerIdentity) { x.Chain++ },
		"malformed":   func(x *fedapi.LedgerIdentity) { x.Founding = x.Founding[2:] },
		"certified state": func(x *fedapi.LedgerIdentity) {
			x.Hub.Row = strings.Replace(x.Hub.Row, "00002a30", "00000001", 1)
		},
	} {
		require.ErrorContains(t, verify(edit), message)
	}
	site.validators = fedtest.NewCluster(auth.NewReal(siteChain, []byte("other founders")))
	require.ErrorContains(t, verify(unchanged), "do not certify")
	hub.requireStatus(422, "GET", "/v1/federation/destinations/4294967298", "")
}
