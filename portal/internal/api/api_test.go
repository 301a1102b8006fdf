// SPDX-License-Identifier: Apache-2.0

package api

import (
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/internal/portaltest"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

// Accounts of the tests' marketplace.
const (
	registrar = 1
	maker     = 2
	owner     = 3
	buyer     = 4
)

// fixture is an API handler backed by a test cluster.
type fixture struct {
	*testing.T
	*portaltest.Cluster
	http.Handler
	scheme protocols.AppScheme
}

func seedOf(account uint64) [32]byte { return [32]byte{byte(account), 0xA1} }

func genesis(scheme protocols.AppScheme) *market.Genesis {
	g := &market.Genesis{Chain: 7, F: 1, Replicas: []uint64{11, 12, 13, 14}, AdminQuorum: 2, FirstAccount: 100}
	for id, roles := range map[uint64]uint16{
		registrar: market.Registrar | market.Admin, maker: market.OEM, owner: 0, buyer: 0, 5: market.Admin, 11: 0, 12: 0, 13: 0, 14: 0,
	} {
		g.Accounts = append(g.Accounts, market.GenesisAccount{ID: id, Key: scheme.Public(seedOf(id)), Balance: 1200, Roles: roles})
	}
	g.Models = []market.GenesisModel{{ID: market.ID{0x4D}, Model: market.Model{OEM: maker, Class: 7}}}
	return g
}

func newFixture(t *testing.T, edit ...func(*Options)) *fixture {
	t.Helper()
	scheme := auth.RealApp()
	c := portaltest.New(t, genesis(scheme), scheme)
	o := Options{Log: slog.New(slog.DiscardHandler), Reads: 1e6, Writes: 1e6}
	for _, e := range edit {
		e(&o)
	}
	h, err := New(c.Ledger, c, o)
	require.NoError(t, err)
	return &fixture{t, c, h, scheme}
}

func (b *fixture) wallet(account uint64) *market.Wallet {
	w := &market.Wallet{Scheme: b.scheme, Chain: 7, Account: account, Seed: seedOf(account)}
	w.Nonce, _ = b.Ledger.Nonce(account)
	return w
}

func (b *fixture) signedTx(account uint64, p market.Payload, co ...market.Signer) []byte {
	b.Helper()
	op, err := b.wallet(account).Tx(p, co...)
	require.NoError(b, err)
	return op
}

// do sends a request to the portal, and decodes a JSON response into a map.
func (b *fixture) do(method, path, body string, headers ...string) (*httptest.ResponseRecorder, map[string]any) {
	b.Helper()
	r := httptest.NewRequest(method, path, strings.NewReader(body))
	for i := 0; i+1 < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	w := httptest.NewRecorder()
	b.ServeHTTP(w, r)
	var m map[string]any
	if strings.Contains(w.Header().Get("Content-Type"), "json") {
		require.NoError(b, json.Unmarshal(w.Body.Bytes(), &m), "%s", w.Body)
	}
	return w, m
}

// requireStatus is like do, but fails the test unless the response has the given status.
func (b *fixture) requireStatus(status int, method, path, body string, headers ...string) map[string]any {
	b.Helper()
	w, m := b.do(method, path, body, headers...)
	require.Equal(b, status, w.Code, "%s %s: %s", method, path, w.Body)
	return m
}

func (b *fixture) get(path string) map[string]any {
	b.Helper()
	return b.requireStatus(http.StatusOK, "GET", path, "")
}

// send submits a transaction and requires it to succeed.
func (b *fixture) send(op []byte) map[string]any {
	b.Helper()
	return b.requireStatus(http.StatusOK, "POST", "/v1/transactions", string(op))
}

// tickTo sets the ledger's time.
func (b *fixture) tickTo(now uint64) {
	b.Helper()
	var tick uint64
	b.Ledger.View(func(v *ledger.View) { tick = v.Clock().Tick + 1 })
	var reports []market.ClockReport
	for r := range uint16(3) {
		reports = append(reports, market.SignClock(b.scheme, seedOf(11+uint64(r)), 7, r, tick, now))
	}
	op, err := market.NewClockTick(7, tick, reports)
	require.NoError(b, err)
	b.send(op)
}

func TestOpenAPIReferencesResolve(t *testing.T) {
	b := newFixture(t)
	doc := b.get("/openapi.json")
	require.Equal(t, "3.1.0", doc["openapi"])
	schemas := doc["components"].(map[string]any)["schemas"].(map[string]any)
	text, err := json.Marshal(doc)
	require.NoError(t, err)
	for _, part := range strings.Split(string(text), `"$ref":"#/components/schemas/`)[1:] {
		name, _, _ := strings.Cut(part, `"`)
		require.Contains(t, schemas, name, "every referenced schema exists")
	}
	require.NotContains(t, string(text), "http://")
}
