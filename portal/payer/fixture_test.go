// SPDX-License-Identifier: Apache-2.0

package payer

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/base/ports"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/agent"
	"github.com/edgebft/edgebft/portal/internal/api"
	"github.com/edgebft/edgebft/portal/internal/devicerelay"
	"github.com/edgebft/edgebft/portal/internal/direct"
	"github.com/edgebft/edgebft/portal/internal/portaltest"
	"github.com/edgebft/edgebft/portal/internal/spending"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

// The first byte of each account's private key is its number.
const (
	maker = iota + 1
	station
	owner
	buyer
	nextOwner

	startBalance = 10_000
)

// fixture is a ledger with a portal, a running device and a payer.
type fixture struct {
	*testing.T
	cluster       *portaltest.Cluster
	handler       http.Handler
	api           *client.Client
	device        agent.Device
	id            market.ID
	stop          func()
	executedCalls atomic.Int64
	// portal is the URL at which the payer reaches the portal. onRequest, if set, is called before each request to that
	// URL.
	portal        string
	onRequest     atomic.Pointer[func(*http.Request)]
	ledgerTimeLag atomic.Int64 // how far ledger time is behind, as a time.Duration
	seed          [32]byte
	dir           string
	payer         *Transport
}

func withFee(g *market.Genesis) {
	g.Params = append(g.Params, market.GenesisParam{Key: market.MinimumFee, Value: 1})
}

func newFixture(t *testing.T, changes ...func(*market.Genesis)) *fixture {
	t.Parallel()
	g := &market.Genesis{Chain: 7, Rules: market.MaxRules(), F: 1, Replicas: []uint64{6, 7, 8, 9}, AdminQuorum: 1}
	for id := byte(1); id <= 9; id++ {
		g.Accounts = append(g.Accounts, market.GenesisAccount{ID: uint64(id), Key: keyOf(id), Balance: startBalance})
	}
	g.Accounts[0].Roles = market.Admin | market.OEM
	for _, change := range changes {
		change(g)
	}
	f := &fixture{T: t, cluster: portaltest.NewPausing(t, g, auth.RealApp()), seed: [32]byte{buyer}, dir: t.TempDir()}
	f.startPortal()
	f.send(maker, &market.ModelPut{Model: market.ID{1}, Class: 1})
	f.device = agent.Device{
		Portal: f.api.URL(), Key: [32]byte{station}, Maker: &[32]byte{maker}, Owner: &[32]byte{owner},
		Promises: filepath.Join(t.TempDir(), "p"), Listen: f.freeAddress(), Upstream: f.serve(f.serveUpstream),
		Routes: "/=2,/ten=10,/dear=11,/free=free,/valve=owner",
	}
	f.start()
	return f
}

func keyOf(seed byte) market.Key { return auth.RealApp().Public([32]byte{seed}) }

func (f *fixture) serve(h http.HandlerFunc) string {
	s := httptest.NewServer(h)
	f.Cleanup(s.Close)
	return s.URL
}

func (f *fixture) freeAddress() string {
	free, err := ports.Free("127.0.0.1", 1)
	require.NoError(f, err)
	f.Cleanup(func() { require.NoError(f, ports.Release(free...)) })
	return fmt.Sprint("127.0.0.1:", free[0])
}

func (f *fixture) startPortal() {
	h, err := api.New(f.cluster.Ledger, f.cluster, api.Options{
		Relay: new(devicerelay.Relay), Things: f.TempDir(), Reads: 1e6, Writes: 1e6,
		Origin: func() time.Time { return time.Now().Add(-time.Duration(f.ledgerTimeLag.Load())) },
	})
	require.NoError(f, err)
	f.handler, f.api = h, client.New(f.serve(h.ServeHTTP))
	f.portal = f.serve(func(w http.ResponseWriter, r *http.Request) {
		if hook := f.onRequest.Load(); hook != nil {
			(*hook)(r)
		}
		h.ServeHTTP(w, r)
	})
}

// overrideResponse restarts the payer at a portal that changes some fields of one path's response.
func (f *fixture) overrideResponse(path string, fields map[string]any) {
	f.portal = f.serve(func(w http.ResponseWriter, r *http.Request) {
		var record map[string]any
		if r.URL.Path != path || f.api.Get(r.Context(), path, &record) != nil {
			f.handler.ServeHTTP(w, r)
			return
		}
		maps.Copy(record, fields)
		_ = json.NewEncoder(w).Encode(record)
	})
	f.restartPayer()
}

func portalDown(*http.Request) { panic(http.ErrAbortHandler) }

func (f *fixture) serveUpstream(w http.ResponseWriter, r *http.Request) {
	f.executedCalls.Add(1)
	switch r.URL.Path {
	case "/fail":
		w.WriteHeader(http.StatusInternalServerError)
	case "/redirect":
		http.Redirect(w, r, r.URL.RawQuery, http.StatusFound)
	case "/large":
		_, _ = w.Write(make([]byte, 4*direct.MaxStored))
	case "/broken":
		_, _ = w.Write(make([]byte, 4*direct.MaxStored))
		panic(http.ErrAbortHandler)
	case "/endless":
		for r.Context().Err() == nil {
			_, _ = w.Write(make([]byte, direct.MaxStored))
		}
	default:
		fmt.Fprint(w, "sunny")
	}
}

// start starts or restarts the device and the payer, which then reread the ledger.
func (f *fixture) start() {
	f.restartPayer()
	f.startDevice()
}

func (f *fixture) startDevice() {
	if f.stop != nil {
		f.stop()
	}
	ctx, cancel := context.WithCancel(f.Context())
	d, ready, done := f.device, make(chan market.ID, 1), make(chan error, 1)
	d.Ready = func(id market.ID) { ready <- id }
	go func() { done <- d.Run(ctx) }()
	f.stop = sync.OnceFunc(func() {
		f.payer.CloseIdleConnections()
		cancel()
		<-done
	})
	select {
	case f.id = <-ready:
		f.Cleanup(f.stop)
	case err := <-done:
		f.Fatal(err)
	}
}

func (f *fixture) newPayer(dir string) *Transport {
	t := New(f.portal, f.seed, dir)
	f.Cleanup(t.CloseIdleConnections)
	return t
}

func (f *fixture) restartPayer() { f.payer = f.newPayer(f.dir) }

func (f *fixture) account(seed byte) *client.Account {
	a, err := f.api.Account(f.Context(), [32]byte{seed})
	require.NoError(f, err)
	return a
}

func (f *fixture) send(sender byte, p market.Payload, co ...market.Signer) {
	_, err := f.account(sender).Send(f.Context(), p, co...)
	require.NoError(f, err)
}

func (f *fixture) setLimits(perDay, deposit uint64) {
	require.NoError(f, f.payer.SetLimits(f.Context(), Limits{PerCall: 10, PerDay: perDay, Deposit: deposit}))
}

func (f *fixture) request(path string) *http.Request {
	r, err := http.NewRequestWithContext(f.Context(), http.MethodGet, fmt.Sprintf("edgebft://%x%s", f.id, path), nil)
	require.NoError(f, err)
	return r
}

// outcome returns a call's status, price, maker, owner and path, or its error.
func outcome(t *Transport, r *http.Request) string {
	defer t.awaitRefills()
	response, err := (&http.Client{Transport: t}).Do(r)
	if err == nil {
		defer response.Body.Close()
		_, err = io.Copy(io.Discard, response.Body)
	}
	if err != nil {
		return err.Error()
	}
	h := response.Header
	return fmt.Sprintf("%d for %s, maker %s, owner %s, via %s", response.StatusCode,
		h.Get(PriceHeader), h.Get(MakerHeader), h.Get(OwnerHeader), h.Get(ViaHeader))
}

func (f *fixture) call(path, want string) {
	f.Helper()
	require.Contains(f, outcome(f.payer, f.request(path)), want)
}

const paidCallOutcome = "200 for 2,"

func (f *fixture) buy(calls int) {
	f.Helper()
	for range calls {
		f.call("/forecast", paidCallOutcome)
	}
}

func (f *fixture) channels() []*client.Channel {
	list, err := f.account(f.seed[0]).Channels(f.Context())
	require.NoError(f, err)
	return list
}

func (f *fixture) channel() *client.Channel {
	list := f.channels()
	require.Len(f, list, 1)
	return list[0]
}

// backdateChannel moves the opening time of the payer's channel back by a day.
func (f *fixture) backdateChannel() {
	var r spending.Record[spending.Seller]
	require.NoError(f, r.Lock(f.Context(), f.payer.dir, fmt.Sprintf("%x%s", f.id, spending.SellerSuffix)))
	defer r.Unlock()
	r.Value.Opened, r.Value.Failed = r.Value.Opened-int64(maxChannelAge.Seconds()), 0
	require.NoError(f, r.Save())
}

func (f *fixture) earnings(account int) int {
	var a struct {
		Balance int `json:",string"`
	}
	require.NoError(f, f.api.Get(f.Context(), fmt.Sprint("/v1/accounts/", account), &a))
	return a.Balance - startBalance
}

func (f *fixture) payments() (list []string, total int) {
	require.NoError(f, f.payer.Payments(time.Time{}, func(p Payment) {
		require.False(f, p.Unconfirmed)
		list, total = append(list, fmt.Sprintf("%s %s %d", p.Route, p.Call, p.Amount)), total+int(p.Amount)
	}))
	return list, total
}

// requireSpent closes the channels, and checks that both the ledger and the payer's list of payments show the given
// total.
func (f *fixture) requireSpent(want int) {
	f.Helper()
	for _, c := range f.channels() {
		require.NoError(f, c.Close(f.Context()))
	}
	list, total := f.payments()
	require.Equal(f, []int{want, want}, []int{-f.earnings(buyer), total}, "%q", list)
}
