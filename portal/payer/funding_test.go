// SPDX-License-Identifier: Apache-2.0

package payer

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"path"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/internal/agent"
	"github.com/edgebft/edgebft/portal/internal/order"
	"github.com/edgebft/edgebft/workloads/market"
)

func TestChannelIsRefilledAndReplacedAfterADay(t *testing.T) {
	testenv.Campaign(t)
	for _, rules := range []uint8{1, 5, 6, market.MaxRules()} {
		t.Run(fmt.Sprint("rules ", rules), func(t *testing.T) {
			f := newFixture(t, withFee, func(g *market.Genesis) { g.Rules = rules })
			f.setLimits(1000, 8)
			f.buy(4)
			first := f.channel()
			require.EqualValues(t, 14, first.Deposit)
			f.backdateChannel()
			f.buy(3)
			require.NotEqual(t, first.ID, f.channel().ID)
			f.requireSpent(7*2 + 3)
		})
	}
}

func TestOldChannelIsRefilledIfTheLedgerMayHaveStopped(t *testing.T) {
	f := newFixture(t)
	f.setLimits(1000, 2)
	f.buy(1)
	f.backdateChannel()
	f.ledgerTimeLag.Store(int64(time.Minute))
	f.buy(1)
	require.EqualValues(t, 4, f.channel().Deposit)
	f.ledgerTimeLag.Store(0) // simulate validators that have only just stopped, so ledger time does not lag yet
	f.overrideResponse("/v1/status", map[string]any{"validators": map[string]int{"up": 2, "all": 4}})
	f.buy(1)
	require.EqualValues(t, 6, f.channel().Deposit)
}

func TestOpeningSurvivesAGatewayTimeout(t *testing.T) {
	f := newFixture(t)
	f.setLimits(1000, 100)
	proxy := httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.Out.URL.Scheme, r.Out.URL.Host, _ = strings.Cut(f.api.URL(), "://")
	}}
	var failed atomic.Bool
	f.portal = f.serve(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPost || failed.Swap(true) {
			proxy.ServeHTTP(w, r)
			return
		}
		proxy.ServeHTTP(httptest.NewRecorder(), r)
		http.Error(w, `{"detail":"timeout"}`, http.StatusGatewayTimeout)
	})
	f.restartPayer()
	f.call("/forecast", "timeout")
	f.buy(1)
	require.Len(t, f.channels(), 1)
}

func TestFeeIsPaidOnlyIfTheLimitAlsoCoversTheCall(t *testing.T) {
	f := newFixture(t, withFee)
	f.setLimits(2, 8)
	f.call("/forecast", "daily limit")
	require.Zero(t, f.earnings(buyer))
	f.setLimits(3, 8)
	f.buy(1)
	f.setLimits(9, 8)
	f.buy(3) // the last call skips the refill
	f.requireSpent(9)
}

func TestSmallBalanceIsSpentCompletely(t *testing.T) {
	testenv.Campaign(t)
	f := newFixture(t, func(g *market.Genesis) { g.Accounts[buyer-1].Balance = 12 })
	f.buy(1)
	require.EqualValues(t, 2, f.channel().Deposit)
	f.buy(5)
	f.call("/forecast", "transfer tokens to it")
	f.send(owner, &market.Transfer{To: buyer, Amount: 2})
	f.buy(1)
}

func TestClaimedChannelIsReplaced(t *testing.T) {
	f := newFixture(t)
	claims := agent.ChannelClaims{User: agent.User{Portal: f.api.URL(), Key: [32]byte{owner}}, Promises: f.device.Promises}
	f.buy(1)
	require.NoError(t, claims.Run(t.Context()))
	// the promise for the closed channel cannot be redeemed, so it does not count towards the limit
	f.call("/ten", "200 for 10")
	// a claim signed by the device starts the settlement period instead of closing the channel
	claims.Key = f.device.Key
	require.NoError(t, claims.Run(t.Context()))
	f.restartPayer()
	f.call("/ten", "200 for 10")
	claims.Key = [32]byte{owner}
	require.NoError(t, claims.Run(t.Context()))
	f.requireSpent(22)
}

// makeInterruptedCall makes a call, and cancels it once its transaction has reached the portal.
func (f *fixture) makeInterruptedCall() {
	ctx, cancel := context.WithCancel(f.Context())
	sent, done := f.cluster.Sent(), make(chan string)
	go func() { done <- outcome(f.payer, f.request("/forecast").WithContext(ctx)) }()
	testenv.Eventually(f, "the payer sends a transaction", func() bool { return f.cluster.Sent() > sent })
	cancel()
	require.Contains(f, <-done, "context canceled")
	f.restartPayer()
}

func TestInterruptedTransactionsAreCountedOnce(t *testing.T) {
	f := newFixture(t, withFee)
	f.setLimits(1000, 2)
	for range 2 { // first while the channel is opened, then while it is refilled
		f.cluster.Fail(order.ErrPending)
		f.makeInterruptedCall()
		require.NoError(t, f.cluster.Release())
		f.buy(1)
	}
	require.EqualValues(t, 4, f.channel().Deposit)
	f.requireSpent(2*2 + 2)
}

func TestLostOpeningIsReplacedIfItsNonceWasUsed(t *testing.T) {
	testenv.Campaign(t)
	f := newFixture(t)
	f.cluster.Fail(order.ErrPending)
	f.makeInterruptedCall()
	op, err := f.account(buyer).Sign(t.Context(), &market.Transfer{To: owner, Amount: 1})
	require.NoError(t, err)
	_, err = f.cluster.Order(op)
	require.NoError(t, err)
	f.cluster.Fail(nil)
	f.send(owner, &market.Transfer{To: buyer, Amount: 1})
	f.buy(1)
	require.Len(t, f.channels(), 1)
	f.requireSpent(2)
}

func TestTwoDirectoriesWithOneKeyEndUpWithSeparateChannels(t *testing.T) {
	f := newFixture(t)
	f.setLimits(1000, 100)
	other := New(f.api.URL(), f.seed, t.TempDir()) // at another URL, it takes no turns, as on another machine
	t.Cleanup(other.CloseIdleConnections)
	f.onRequest.Store(new(func(r *http.Request) {
		// let the other payer open a channel first, with the same nonce and therefore the same channel ID
		if r.Method == http.MethodPost {
			f.onRequest.Store(nil)
			assert.Contains(t, outcome(other, f.request("/forecast")), paidCallOutcome)
		}
	}))
	f.buy(1)
	require.Len(t, f.channels(), 1)
	_, total := f.payments()
	require.Equal(t, 2, total)
	for range 2 {
		require.Contains(t, outcome(other, f.request("/forecast")), paidCallOutcome)
		f.buy(1)
	}
	require.Len(t, f.channels(), 2)
	for _, c := range f.channels() {
		require.NoError(t, c.Close(t.Context()))
	}
	require.Equal(t, -6*2, f.earnings(buyer))
}

func TestOutageLeavesTheRestOfTheDeposit(t *testing.T) {
	testenv.Campaign(t)
	for name, begin := range map[string]func(*fixture){
		"portal down": func(f *fixture) { f.onRequest.Store(new(portalDown)) },
		"portal lacks the records": func(f *fixture) {
			f.onRequest.Store(new(func(r *http.Request) {
				if kind, _ := path.Split(r.URL.Path); kind == "/v1/channels/" || kind == "/v1/devices/" {
					r.URL.Path = kind + strings.Repeat("1", 32)
				}
			}))
		},
		"portal hangs": func(f *fixture) {
			var waits atomic.Int64
			f.onRequest.Store(new(func(r *http.Request) {
				assert.LessOrEqual(f, waits.Add(1), int64(2), "one lookup and one refill")
				<-r.Context().Done()
			}))
		},
		"validators down": func(f *fixture) {
			f.cluster.Fail(order.ErrPending)
		},
		"validators down at the replacement": func(f *fixture) {
			f.cluster.Fail(order.ErrPending)
			f.ledgerTimeLag.Store(int64(time.Minute))
			f.backdateChannel()
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.setLimits(1000, 14)
			f.buy(1)
			begin(f)
			for range 3 {
				f.restartPayer()
				f.buy(2)
			}
			f.onRequest.Store(new(portalDown))
			f.call("/forecast", "cannot open or refill the channel")
			f.onRequest.Store(nil)
			f.ledgerTimeLag.Store(0)
			require.NoError(t, f.cluster.Release())
			f.buy(1)
			require.Len(t, f.channels(), 1)
			f.requireSpent(16)
		})
	}
}
