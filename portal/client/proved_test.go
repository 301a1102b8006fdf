// SPDX-License-Identifier: Apache-2.0

package client

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/internal/api"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/internal/portaltest"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

// twoPortals is a test fixture with a client and two portals, of which the first can be made Byzantine. It runs in
// simulated time.
type twoPortals struct {
	*testing.T
	genesis                      *market.Genesis
	cluster                      *portaltest.Cluster
	correctPortal, hostilePortal atomic.Pointer[http.Handler]
	urls                         string
	client, secondClient         *Client
	account                      *Account
}

func withTwoPortals(t *testing.T, test func(*twoPortals)) {
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(time.Minute) // lets the remaining requests end
		x := &twoPortals{T: t}
		x.createLedger(7)
		x.secondClient = New(portaltest.InMemory(t, x))
		x.urls = portaltest.InMemory(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			(*x.hostilePortal.Load()).ServeHTTP(w, r)
		})) + "," + x.secondClient.URL()
		x.setHostileHandler(x.ServeHTTP)
		x.client = New(x.urls)
		var err error
		x.account, err = x.client.Account(t.Context(), seedOf(1))
		require.NoError(t, err)
		synctest.Wait()
		test(x)
	})
}

func (x *twoPortals) createLedger(chain uint32) {
	scheme := auth.RealApp()
	x.genesis = &market.Genesis{Chain: chain, Rules: market.MaxRules(), F: 1, Replicas: []uint64{11, 12, 13, 14}}
	for _, id := range []uint64{1, 2, 11, 12, 13, 14} {
		a := market.GenesisAccount{ID: id, Key: scheme.Public(seedOf(id)), Balance: 1000, Roles: market.Registrar}
		x.genesis.Accounts = append(x.genesis.Accounts, a)
	}
	x.cluster = portaltest.New(x, x.genesis, scheme)
	_, err := x.cluster.Order([]byte("the first block"))
	require.NoError(x, err)
	x.correctPortal.Store(new(x.portalOf(x.cluster.Ledger)))
}

func (x *twoPortals) portalOf(l *ledger.Ledger) http.Handler {
	file := x.cluster.GenesisFile()
	h, err := api.New(l, x.cluster, api.Options{
		Log: slog.New(slog.DiscardHandler), Founded: file, Genesis: sha256.Sum256(file), Cluster: x.cluster.Keys.Cluster(),
	})
	require.NoError(x, err)
	return h
}

// ServeHTTP serves a request as the correct portal. It adds a delay, so that a false response arrives first.
func (x *twoPortals) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	time.Sleep(10 * time.Millisecond)
	(*x.correctPortal.Load()).ServeHTTP(w, r)
}

func (x *twoPortals) setHostileHandler(h http.HandlerFunc) {
	x.hostilePortal.Store(new(http.Handler(h)))
}

func (x *twoPortals) intercept(path string, h http.HandlerFunc) {
	x.setHostileHandler(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == path {
			h(w, r)
		} else {
			x.ServeHTTP(w, r)
		}
	})
}

func (x *twoPortals) rewriteResponses(pattern, replacement string) {
	x.setHostileHandler(func(w http.ResponseWriter, r *http.Request) {
		response := httptest.NewRecorder()
		(*x.correctPortal.Load()).ServeHTTP(response, r)
		w.WriteHeader(response.Code)
		_, _ = w.Write(regexp.MustCompile(pattern).ReplaceAll(response.Body.Bytes(), []byte(replacement)))
	})
}

// sendFromOtherProgram simulates a second program that shares the test's account. It transfers tokens to account 11.
func (x *twoPortals) sendFromOtherProgram() {
	nonce, _ := x.cluster.Ledger.Nonce(1)
	w := market.Wallet{Scheme: auth.RealApp(), Chain: 7, Account: 1, Seed: seedOf(1), Nonce: nonce}
	op, _ := w.Tx(&market.Transfer{To: 11, Amount: 1})
	_, _ = x.cluster.Order(op)
}

func (x *twoPortals) balance(c *Client, account int) string {
	var a struct{ Balance string }
	require.NoError(x, c.Get(x.Context(), fmt.Sprint("/v1/accounts/", account), &a))
	return a.Balance
}

func TestHostilePortalCannotDropOrRepeatAPayment(t *testing.T) {
	t.Parallel()
	withTwoPortals(t, func(x *twoPortals) {
		rejection := func(code market.Code) string { return fmt.Sprintf(`{"code":%d,"nextNonce":"NEXT"}`, code) }
		for i, c := range []struct {
			before, submit, after bool // before, after: another program sends a transaction before or after this one
			status                int
			body, err             string
		}{
			{status: 202, body: `{}`},
			{status: 200, body: `{"certified":true}`},
			{status: 409, body: rejection(market.ErrFunds)},
			{status: 409, body: rejection(market.ErrExpired)},
			{submit: true, status: 409, body: rejection(market.ErrNonceReplay)},
			{submit: true, status: 409, body: rejection(market.ErrFunds)},
			{before: true, status: 200, body: `{"certified":true}`},
			{submit: true, after: true, status: 200, body: `{"certified":true}`},
			{submit: true, after: true, status: 409, body: rejection(market.ErrNonceReplay), err: "portals disagree"},
		} {
			x.client.selector.provedLedger.Load().mute = muteDetector{} // so the hostile portal gets every case first
			var attempts atomic.Int32
			x.intercept("/v1/transactions", func(w http.ResponseWriter, r *http.Request) {
				op, _ := io.ReadAll(r.Body)
				first := attempts.Add(1) == 1
				if c.before && first {
					x.sendFromOtherProgram()
				}
				if c.submit {
					_, _ = x.cluster.Order(op)
				}
				if c.after && first {
					x.sendFromOtherProgram()
				}
				nonce, _ := x.cluster.Ledger.Nonce(1)
				w.WriteHeader(c.status)
				_, _ = w.Write(bytes.Replace([]byte(c.body), []byte("NEXT"), fmt.Append(nil, nonce+1), 1))
			})
			if _, err := x.account.Send(x.Context(), &market.Transfer{To: 2, Amount: 1}); c.err == "" {
				require.NoError(x, err, c)
			} else {
				require.ErrorContains(x, err, c.err)
			}
			require.Equal(x, fmt.Sprint(1001+i), x.balance(x.secondClient, 2), c)
		}
	})
}

func TestHostilePortalCannotFalsifyResponses(t *testing.T) {
	t.Parallel()
	withTwoPortals(t, func(x *twoPortals) {
		x.rewriteResponses(`"(balance|minimum_fee|account|channel)":"\w+"`, `"$1":"2"`)
		a, err := x.client.Account(x.Context(), seedOf(1))
		require.NoError(x, err)
		require.Equal(x, []any{uint64(1), uint32(0), "1000"}, []any{a.Number, a.Fee(), x.balance(x.client, 1)})
		c, err := a.OpenChannel(x.Context(), ReadingOffer{Payee: 2, SettleMS: 3_600_000}, 5)
		require.NoError(x, err)
		r, err := a.Send(x.Context(),
			&market.AccountOpen{Key: auth.RealApp().Public(seedOf(3)), Scheme: market.SchemeEd25519},
			market.Signer{Role: market.RoleNewKey, Seed: seedOf(3)})
		require.NoError(x, err)
		require.Equal(x, "15", r.Result["account"])
		for _, path := range []string{"/v1/accounts/1", fmt.Sprintf("/v1/channels/%x", c.ID)} {
			var proved, served json.RawMessage
			require.NoError(x, x.client.Get(x.Context(), path, &proved))
			require.NoError(x, x.secondClient.Get(x.Context(), path, &served))
			require.JSONEq(x, string(served), string(proved))
		}
		service := fmt.Sprintf("/v1/services/%x", c.ID)
		for _, path := range []string{"/v1/accounts/99", service, service + "/offers/1", service + "/verdicts/1"} {
			require.True(x, hasStatus(x.client.Get(x.Context(), path, new(any)), http.StatusNotFound), path)
		}

		_, err = New(x.urls).Account(x.Context(), seedOf(1))
		require.ErrorContains(x, err, "disagree about minimum_fee")
		x.rewriteResponses(`"genesis":"`, `"genesis":"00`)
		_, err = New(x.urls).Status(x.Context())
		require.ErrorContains(x, err, "disagree about the marketplace")

		for _, field := range []string{"applied", "time", "behind", "stalled", "origin"} {
			x.rewriteResponses(`("genesis".*)}`, `$1,"`+field+`":"999999"}`)
			c := New(x.urls)
			_, err := c.Status(x.Context())
			require.NoError(x, err)
			require.Equal(x, x.secondClient.URL(), c.URL(), field)
		}

		x.setHostileHandler(x.portalOf(x.cluster.Late(x, x.genesis)).ServeHTTP)
		x.sendFromOtherProgram()
		time.Sleep(2 * maxCatchUpDelay)
		require.Equal(x, "1001", x.balance(x.client, 11), "a valid but stale proof")
	})
}

func TestEventsOfSeveralPortals(t *testing.T) {
	t.Parallel()
	withTwoPortals(t, func(x *twoPortals) {
		hang := func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }
		expect := func(want ...string) {
			after := fmt.Sprint(x.cluster.Ledger.Applied())
			x.sendFromOtherProgram()
			for e, err := range x.client.Events(x.Context(), "type=transferred", after) {
				require.NoError(x, err)
				require.Equal(x, []any{want[0], x.cluster.Ledger.Applied()}, []any{e.Type, e.Applied})
				if want = want[1:]; len(want) == 0 {
					break
				}
				time.AfterFunc(2*maxCatchUpDelay, x.sendFromOtherProgram)
			}
		}
		expect("transferred", "transferred")
		x.intercept("/v1/events", hang)
		expect(Resync, Resync)
		x.intercept("/v1/events", http.NotFound)
		expect(Resync)
		x.setHostileHandler(hang)
		expect("transferred", "transferred")
	})
}

func TestClientFollowsAllPortalsToARestoredLedger(t *testing.T) {
	t.Parallel()
	withTwoPortals(t, func(x *twoPortals) {
		x.createLedger(8)
		for e := range x.client.Events(x.Context(), "", "") {
			require.Equal(x, Resync, e.Type)
			break
		}
		require.EqualValues(x, 8, x.client.selector.provedLedger.Load().chain)

		x.client.selector.provedLedger.Load().sawUndecodableRecord.Store(true)
		x.client.checkPortal(x.Context(), 0)
		require.Equal(x, "1000", x.balance(x.client, 1))
		require.Nil(x, x.client.selector.provedLedger.Load())
	})
}

func TestRateLimitAtTheCorrectPortalKeepsVerification(t *testing.T) {
	t.Parallel()
	withTwoPortals(t, func(x *twoPortals) {
		healthy := *x.correctPortal.Load()
		x.setHostileHandler(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/v1/status" {
				healthy.ServeHTTP(w, r)
			} else {
				_, _ = io.WriteString(w, `{"balance":"2"}`)
			}
		})
		for _, path := range []string{"/v1/status", "/v1/genesis", "/v1/clock"} {
			x.correctPortal.Store(new(http.Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path != path {
					healthy.ServeHTTP(w, r)
					return
				}
				time.Sleep(690 * time.Millisecond) // slow enough that the client's deadline expires during its last attempt
				http.Error(w, "{}", http.StatusTooManyRequests)
			}))))
			c := New(x.urls)
			require.True(x, hasStatus(c.Get(x.Context(), "/v1/accounts/1", new(any)), http.StatusServiceUnavailable), path)
			x.correctPortal.Store(&healthy)
			time.Sleep(probeInterval)
			require.Equal(x, "1000", x.balance(c, 1), path)
		}
	})
}

func TestBrokenPortalDoesNotHoldBackARejection(t *testing.T) {
	t.Parallel()
	withTwoPortals(t, func(x *twoPortals) {
		w := market.Wallet{Scheme: auth.RealApp(), Chain: 7, Account: 1, Seed: seedOf(1), Nonce: 5}
		op, err := w.Tx(&market.Transfer{To: 2, Amount: 1})
		require.NoError(x, err)
		for i, broken := range []http.HandlerFunc{
			func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "{}", http.StatusServiceUnavailable) },
			func(http.ResponseWriter, *http.Request) { time.Sleep(2 * requestTimeout) },
		} {
			x.setHostileHandler(broken)
			ctx, cancel := context.WithTimeout(x.Context(), maxCatchUpDelay)
			_, err := x.client.Post(ctx, op)
			cancel()
			require.True(x, hasStatus(err, http.StatusConflict), "%d: %v", i, err)
		}
	})
}

func TestSlowPortalDoesNotDelayEveryReadOfParameters(t *testing.T) {
	t.Parallel()
	withTwoPortals(t, func(x *twoPortals) {
		var requests atomic.Int32
		x.intercept("/v1/params", func(w http.ResponseWriter, r *http.Request) {
			requests.Add(1)
			time.Sleep(900 * time.Millisecond)
			x.ServeHTTP(w, r)
		})
		for range 5 {
			require.NoError(x, x.client.Get(x.Context(), "/v1/params", new(any)))
		}
		require.EqualValues(x, 1, requests.Load())
	})
}
