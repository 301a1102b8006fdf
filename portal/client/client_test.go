// SPDX-License-Identifier: Apache-2.0

package client

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/internal/api"
	"github.com/edgebft/edgebft/portal/internal/portaltest"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

func seedOf(account uint64) [32]byte { return [32]byte{byte(account), 0xC1} }

// startPortal starts a portal on a fake cluster, and returns a client for it. middleware, if set, wraps the portal's
// handler.
func startPortal(t *testing.T, middleware func(http.Handler) http.Handler) (*Client, *portaltest.Cluster) {
	scheme := auth.RealApp()
	g := &market.Genesis{Chain: 7, Rules: market.MaxRules(), F: 1, Replicas: []uint64{11, 12, 13, 14}, AdminQuorum: 1}
	for _, id := range []uint64{1, 2, 11, 12, 13, 14} {
		g.Accounts = append(g.Accounts, market.GenesisAccount{ID: id, Key: scheme.Public(seedOf(id)), Balance: 1000})
	}
	g.Accounts[1].Roles = market.Admin
	c := portaltest.New(t, g, scheme)
	h, err := api.New(c.Ledger, c, api.Options{Log: slog.New(slog.DiscardHandler), Reads: 1e6, Writes: 1e6})
	require.NoError(t, err)
	if middleware != nil {
		h = middleware(h)
	}
	s := httptest.NewServer(h)
	t.Cleanup(s.Close)
	return New(s.URL + "/"), c
}

// Two programs use one account concurrently, over a connection that loses requests and responses. Each transaction
// executes exactly once.
func TestSendExecutesOnceDespiteMessageLoss(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	var mu sync.Mutex
	rng := rand.New(rand.NewPCG(1, 2))
	roll := func() int {
		mu.Lock()
		defer mu.Unlock()
		return rng.IntN(5)
	}
	c, w := startPortal(t, func(h http.Handler) http.Handler {
		return http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodPost {
				switch roll() {
				case 0: // the request is lost
					panic(http.ErrAbortHandler)
				case 1: // the response is lost
					h.ServeHTTP(httptest.NewRecorder(), r)
					panic(http.ErrAbortHandler)
				}
			}
			h.ServeHTTP(out, r)
		})
	})
	ctx := context.Background()
	const each = 15
	var all sync.WaitGroup
	for range 2 {
		a, err := c.Account(ctx, seedOf(1))
		require.NoError(t, err)
		require.Equal(t, uint64(1), a.Number)
		all.Go(func() {
			for range each {
				if _, err := a.Send(ctx, &market.Transfer{To: 2, Amount: 3}); err != nil {
					t.Error(err)
				}
			}
		})
	}
	all.Wait()
	nonce, _ := w.Ledger.Nonce(1)
	require.Equal(t, uint64(2*each), nonce)
	var second struct {
		Balance uint64 `json:",string"`
	}
	require.NoError(t, c.Get(ctx, "/v1/accounts/2", &second))
	require.Equal(t, uint64(1000+2*each*3), second.Balance)
}

// A transaction that a portal withholds for more than a minute expires.
func TestTransactionsExpireWithinAMinute(t *testing.T) {
	var until []uint64
	c, _ := startPortal(t, func(h http.Handler) http.Handler {
		return http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodPost {
				op, err := io.ReadAll(r.Body)
				require.NoError(t, err)
				x, _, err := market.DecodeTx(op)
				require.NoError(t, err)
				until = append(until, x.ValidUntil)
				r.Body = io.NopCloser(bytes.NewReader(op))
			}
			h.ServeHTTP(out, r)
		})
	})
	begun := time.Now() // ledger time stays at 0
	a, err := c.Account(context.Background(), seedOf(1))
	require.NoError(t, err)
	for range 20 {
		_, err := a.Send(context.Background(), &market.Transfer{To: 2, Amount: 1})
		require.NoError(t, err)
	}
	require.Len(t, until, 20)
	require.LessOrEqual(t, slices.Max(until), uint64(60_000+time.Since(begun).Milliseconds()))
}

func TestRefusals(t *testing.T) {
	c, _ := startPortal(t, nil)
	ctx := context.Background()
	_, err := c.Account(ctx, [32]byte{99})
	require.ErrorContains(t, err, "no account has the key")
	require.ErrorContains(t, err, "if this key was replaced")
	a, err := c.Account(ctx, seedOf(1))
	require.NoError(t, err)
	_, err = a.Send(ctx, &market.Transfer{To: 2, Amount: 5000})
	require.Equal(t, int(market.ErrFunds), asProblem(err).Code)
	r, err := a.Send(ctx, &market.Transfer{To: 2, Amount: 5})
	require.NoError(t, err, "the refusal used the nonce up")
	require.Equal(t, uint64(2), r.Applied)
	gone, leave := context.WithCancel(ctx)
	leave()
	_, err = a.Send(gone, &market.Transfer{To: 2, Amount: 5})
	require.ErrorIs(t, err, context.Canceled)
}

// After a suspension, a machine's estimate of ledger time is behind, so its transactions would expire before they are
// sent.
func TestSendRefreshesLedgerTimeAfterSuspend(t *testing.T) {
	c, w := startPortal(t, nil)
	a, err := c.Account(t.Context(), seedOf(1))
	require.NoError(t, err)
	var reports []market.ClockReport
	for r := range uint16(3) {
		reports = append(reports, market.SignClock(auth.RealApp(), seedOf(11+uint64(r)), 7, r, 1, 3_600_000))
	}
	tick, err := market.NewClockTick(7, 1, reports)
	require.NoError(t, err)
	_, err = w.Order(tick)
	require.NoError(t, err)
	_, err = a.Send(t.Context(), &market.Transfer{To: 2, Amount: 5})
	require.NoError(t, err)
}

// Accounts pay the minimum fee, also after it changes.
func TestFees(t *testing.T) {
	c, w := startPortal(t, nil)
	a, err := c.Account(t.Context(), seedOf(1))
	require.NoError(t, err)
	admin := &market.Wallet{Scheme: auth.RealApp(), Chain: 7, Account: 2, Seed: seedOf(2)}
	op, err := admin.Tx(&market.ParamSet{Key: market.MinimumFee, Value: 3, EffectiveAt: 2})
	require.NoError(t, err)
	results, err := w.Order(op)
	require.NoError(t, err)
	require.Equal(t, market.OK, market.CodeOf(results[0]))
	balance := func() uint64 {
		var x struct {
			Balance uint64 `json:",string"`
		}
		require.NoError(t, c.Get(t.Context(), "/v1/accounts/1", &x))
		return x.Balance
	}
	_, err = a.Send(t.Context(), &market.Transfer{To: 2, Amount: 5})
	require.NoError(t, err)
	require.EqualValues(t, 1000-5-3, balance())
	a, err = c.Account(t.Context(), seedOf(1))
	require.NoError(t, err)
	op, err = a.Sign(t.Context(), &market.Transfer{To: 2, Amount: 5})
	require.NoError(t, err)
	_, err = c.Post(t.Context(), op)
	require.NoError(t, err)
	require.EqualValues(t, 1000-2*(5+3), balance())

	// The client refuses a fee above its limit.
	admin.Fee = 3
	op, err = admin.Tx(&market.ParamSet{Key: market.MinimumFee, Value: MostFee + 1, EffectiveAt: w.Ledger.Applied() + 2})
	require.NoError(t, err)
	results, err = w.Order(op, []byte("something"))
	require.NoError(t, err)
	require.Equal(t, market.OK, market.CodeOf(results[0]))
	_, err = a.Send(t.Context(), &market.Transfer{To: 2, Amount: 5})
	require.ErrorContains(t, err, "a fee of 101 per transaction")
	require.EqualValues(t, 1000-2*(5+3), balance())
}

// No event is missed when connections break, even in the middle of an event.
func TestEventsResumeAfterDisconnects(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const one = ": connected\n\nevent: transferred\nid: 1.0\ndata: {"
	lengths := []int{len(one) - 10, len(one) - 7, len(one), 3 * len(one), 400}
	c, _ := startPortal(t, func(h http.Handler) http.Handler {
		return http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/v1/events" && len(lengths) > 0 {
				out = &truncatingWriter{ResponseWriter: out, bytesLeft: lengths[0]}
				lengths = lengths[1:]
			}
			h.ServeHTTP(out, r)
		})
	})
	ctx := context.Background()
	a, err := c.Account(ctx, seedOf(1))
	require.NoError(t, err)
	const n = 7
	for i := range uint64(n) {
		_, err := a.Send(ctx, &market.Transfer{To: 2, Amount: i + 1})
		require.NoError(t, err)
	}
	next := uint64(1)
	for e, err := range c.Events(ctx, "type=transferred&account=2", "0.0") {
		require.NoError(t, err)
		require.Equal(t, Event{Type: "transferred", ID: e.ID, Applied: next, Account: 1, Counterparty: 2, Amount: next}, e)
		if next++; next > n {
			break
		}
	}
	for _, err := range c.Events(ctx, "type=rubbish&account=x", "") {
		require.Equal(t, http.StatusUnprocessableEntity, asProblem(err).Status)
	}
}

// truncatingWriter breaks the connection after a given number of bytes.
type truncatingWriter struct {
	http.ResponseWriter
	bytesLeft int
}

func (s *truncatingWriter) Write(b []byte) (int, error) {
	if s.bytesLeft -= len(b); s.bytesLeft < 0 {
		_, _ = s.ResponseWriter.Write(b[:len(b)+s.bytesLeft])
		_ = http.NewResponseController(s.ResponseWriter).Flush()
		panic(http.ErrAbortHandler)
	}
	return s.ResponseWriter.Write(b)
}

func (s *truncatingWriter) Unwrap() http.ResponseWriter { return s.ResponseWriter }

func TestCheckerAcceptsOnlyCertifiedRecords(t *testing.T) {
	var change func(body string) string
	c, w := startPortal(t, func(h http.Handler) http.Handler {
		return http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
			if change == nil {
				h.ServeHTTP(out, r)
				return
			}
			seen := httptest.NewRecorder()
			h.ServeHTTP(seen, r)
			out.WriteHeader(seen.Code)
			_, _ = out.Write([]byte(change(seen.Body.String())))
		})
	})
	ctx := context.Background()
	a, err := c.Account(ctx, seedOf(1))
	require.NoError(t, err)
	k := &Checker{Cluster: w.Keys.Cluster(), Faults: portaltest.Faults}
	for i := range protocols.NodeID(portaltest.Replicas) {
		public, ok := w.Keys.Public(i)
		require.True(t, ok)
		k.Validators = append(k.Validators, public.Verify)
	}
	for i := range uint64(20) { // some certificates cover more than the root
		_, err := a.Send(ctx, &market.Transfer{To: 2, Amount: 1})
		require.NoError(t, err)
		x, applied, err := k.Account(ctx, c, 2)
		require.NoError(t, err)
		require.Equal(t, i+1, applied)
		require.Equal(t, 1001+i, x.Balance)
	}
	_, _, err = k.Account(ctx, c, 77)
	require.ErrorIs(t, err, ErrAbsent)
	_, _, err = k.Device(ctx, c, market.ID{1})
	require.ErrorIs(t, err, ErrAbsent)
	_, _, err = k.Grant(ctx, c, market.ID{1}, 2)
	require.ErrorIs(t, err, ErrAbsent)

	// Reject another account's record, and a balance that is too high by 1.
	change = func(s string) string { return s }
	_, err = k.read(ctx, c, "/v1/accounts/1?proof=1", market.NewQuery(market.QueryAccount|market.QueryProof, uint64(2)), new(market.Account))
	require.ErrorContains(t, err, "does not match the certified state")
	change = func(s string) string { return strings.Replace(s, "00000000000003fc", "00000000000003fd", 1) }
	_, _, err = k.Account(ctx, c, 2)
	require.ErrorContains(t, err, "does not match the certified state")
	// Reject signatures for another cluster.
	change = nil
	k.Cluster++
	_, _, err = k.Account(ctx, c, 2)
	require.ErrorContains(t, err, "0 of these validators signed")
}

// Compare terminates whatever pages a portal returns.
func TestCompareTerminatesWithByzantinePortal(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	model := func(n int) string { return fmt.Sprintf("%032x", n) }
	for name, c := range map[string]struct {
		page func(n int) (items []string, next string)
		want string
	}{
		"records without end":  {func(n int) ([]string, string) { return []string{model(2 * n)}, model(2*n + 1) }, "returned too many models, of which the other portal has 0"},
		"pages without end":    {func(n int) ([]string, string) { return nil, model(n) }, "returned too many models"},
		"the same page":        {func(int) ([]string, string) { return nil, model(1) }, "pages out of order"},
		"pages in circles":     {func(n int) ([]string, string) { return nil, model(n % 3) }, "pages out of order"},
		"records in circles":   {func(n int) ([]string, string) { return []string{model(5), model(5)}, model(9) }, "unsorted list"},
		"a page of any length": {func(int) ([]string, string) { return make([]string, 501), "" }, "returned 501 records"},
	} {
		t.Run(name, func(t *testing.T) {
			asked := 0
			byzantine, w := startPortal(t, func(h http.Handler) http.Handler {
				return http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
					if r.URL.Path != "/v1/models" {
						h.ServeHTTP(out, r)
						return
					}
					asked++
					ids, next := c.page(asked)
					items := make([]map[string]string, len(ids))
					for i, id := range ids {
						items[i] = map[string]string{"model": id}
					}
					require.NoError(t, json.NewEncoder(out).Encode(map[string]any{"items": items, "next": next, "applied": "0"}))
				})
			})
			h, err := api.New(w.Ledger, w, api.Options{Log: slog.New(slog.DiscardHandler), Reads: 1e6})
			require.NoError(t, err)
			s := httptest.NewServer(h)
			defer s.Close()
			honest := New(s.URL)
			for _, two := range [][2]*Client{{byzantine, honest}, {honest, byzantine}} {
				asked = 0
				_, err := Compare(t.Context(), two[0], two[1], "models")
				require.ErrorContains(t, err, c.want)
			}
		})
	}
}

func TestPlaintextRequestToTLSPortalSuggestsHTTPS(t *testing.T) {
	s := httptest.NewTLSServer(http.NotFoundHandler())
	defer s.Close()
	err := New("http://"+s.Listener.Addr().String()).Get(t.Context(), "/v1/status", new(any))
	require.ErrorContains(t, err, "begin the address with https://")
}

func TestProblemsCarryRetryAfter(t *testing.T) {
	portal := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Retry-After", "7")
		http.Error(w, "{}", http.StatusTooManyRequests)
	}))
	defer portal.Close()
	c := New(portal.URL)
	_, err := c.Thing(t.Context(), market.Hash{})
	require.Equal(t, 7*time.Second, asProblem(err).Retry)
	require.Equal(t, 7*time.Second, asProblem(c.Get(t.Context(), "/v1/status", new(Status))).Retry)
}
