// SPDX-License-Identifier: Apache-2.0

package payer

import (
	"fmt"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/internal/direct"
	"github.com/edgebft/edgebft/portal/internal/spending"
	"github.com/edgebft/edgebft/workloads/market"
)

func TestDepositTarget(t *testing.T) {
	for name, c := range map[string]struct{ explicit, price, earned, funds, locked, want uint64 }{
		"first":                  {price: 2, funds: 1200, want: 20},
		"grows":                  {price: 2, earned: 40, funds: 1200, want: 80},
		"a tenth":                {price: 2, earned: 400, funds: 1200, want: 120},
		"daily limit":            {price: 2, earned: 4000, funds: 1e6, want: 1000},
		"other channels count":   {price: 10, funds: 1100, locked: 100, want: 20},
		"always covers a call":   {price: 10, funds: 600, locked: 600, want: 10},
		"explicit":               {explicit: 500, price: 2, funds: 600, locked: 600, want: 500},
		"explicit above funds":   {explicit: 500, price: 2, funds: 300, want: 300},
		"amounts near the limit": {price: 2, earned: math.MaxUint64, funds: 1200, want: 120},
	} {
		got := depositTarget(Limits{PerDay: 1000, Deposit: c.explicit}, c.price, c.earned, c.funds, c.locked)
		require.Equal(t, c.want, got, name)
	}
}

func TestDefaultDepositGrowsWithUseAndOutlastsItsChannel(t *testing.T) {
	f := newFixture(t)
	f.buy(1)
	require.EqualValues(t, 20, f.channel().Deposit)
	f.buy(6)
	require.EqualValues(t, 12+2*12, f.channel().Deposit)
	require.NoError(t, f.channel().Close(t.Context()))
	f.restartPayer()
	f.buy(1)
	require.EqualValues(t, 2*14, f.channel().Deposit)
}

func TestDeviceLocksAtMostATenthPlusACallPerChannel(t *testing.T) {
	f := newFixture(t, func(g *market.Genesis) { g.Accounts[buyer-1].Balance = 1200 })
	f.startMockDevice(10, (*mockDevice).reportClosed)
	for range 2 * maxSettlingChannels {
		outcome(f.payer, f.request("/forecast"))
	}
	f.call("/forecast", "still settling")
	var locked uint64
	for _, c := range f.channels() {
		locked += c.Deposit
	}
	require.EqualValues(t, 120+6*10, locked)
}

func TestDeviceLocksAtMostEightExplicitDepositsOfAPayerWithoutFiles(t *testing.T) {
	testenv.Slow(t)
	f := newFixture(t, func(g *market.Genesis) { g.Accounts[buyer-1].Balance = 1200 })
	refuse := false
	f.startMockDevice(2, func(m *mockDevice, w http.ResponseWriter, p market.Promise) {
		refuse = !refuse
		if refuse { // as if another machine had paid through the channel
			m.demandPayment(w, p)
		}
	})
	for range maxSettlingChannels + 2 {
		f.payer = f.newPayer(t.TempDir())
		f.setLimits(1000, 50)
		f.call("/forecast", "200")
	}
	var locked uint64
	for _, c := range f.channels() {
		locked += c.Deposit
	}
	require.EqualValues(t, maxSettlingChannels*50+2*2, locked)
}

func TestCallsContinueDuringARefill(t *testing.T) {
	f := newFixture(t)
	f.setLimits(1000, 20)
	f.buy(6)
	release := make(chan struct{})
	f.onRequest.Store(new(func(*http.Request) { <-release }))
	for range 4 {
		response, err := f.payer.RoundTrip(f.request("/forecast"))
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
	}
	close(release)
	f.payer.awaitRefills()
	require.EqualValues(t, 12+20, f.channel().Deposit)
	f.onRequest.Store(new(portalDown))
	f.buy(6)
}

func TestPayerFindsItsChannelWithTheKeyAlone(t *testing.T) {
	f := newFixture(t)
	f.setLimits(1000, 100)
	f.buy(3)
	first := f.channel().ID
	f.payer = f.newPayer(t.TempDir())
	f.setLimits(4, 0) // the recovered total does not count
	f.buy(1)
	file := filepath.Join(string(f.payer.dir), fmt.Sprintf("%x%s", f.id, spending.SellerSuffix))
	require.NoError(t, os.WriteFile(file, []byte(`{"version":1,"val`), 0o600))
	f.buy(1)
	f.call("/forecast", "4 of the daily limit of 4")
	require.Equal(t, first, f.channel().ID)
	require.NoError(t, f.channel().Close(t.Context()))
	require.Equal(t, -5*2, f.earnings(buyer))
}

func TestMachineThatAdoptsAChannelDoesNotStarveItsOpener(t *testing.T) {
	f := newFixture(t)
	adopter := f.newPayer(t.TempDir())
	var opened, adopted string
	for range 4 { // the limit per call leaves no room for a second promise, so a collision fails the call
		opened, adopted = outcome(f.payer, f.request("/ten")), outcome(adopter, f.request("/ten"))
	}
	require.Contains(t, opened, "200 for 10")
	require.Contains(t, adopted, "200 for 10")
}

func TestRecoveredTotalNeedsThePayersSignature(t *testing.T) {
	f := newFixture(t)
	m := f.startMockDevice(2, func(m *mockDevice, _ http.ResponseWriter, p market.Promise) {
		p.Cum += 4
		m.balances[p.Channel] = direct.Balance{Promise: direct.FormatPromise(p)}
	})
	f.call("/forecast", "200")
	f.payer = f.newPayer(t.TempDir())
	for range 2 {
		f.call("/forecast", "never promised")
	}
	require.Equal(t, 2, m.claimableTotal())
}

func TestChannelForReadingsIsNotAdopted(t *testing.T) {
	f := newFixture(t)
	f.send(buyer, &market.ChannelOpen{Payee: station, Deposit: 50, SettleMS: minSettleMS, Price: 2})
	f.buy(1)
	require.Len(t, f.channels(), 2)
}

func TestRefillWaitsForThePortalsRateLimit(t *testing.T) {
	testenv.Slow(t)
	f := newFixture(t)
	f.setLimits(1000, 2)
	var seen sync.Map
	f.portal = f.serve(func(w http.ResponseWriter, r *http.Request) {
		if _, again := seen.LoadOrStore(r.URL.Path, true); !again {
			http.Error(w, "{}", http.StatusTooManyRequests)
			return
		}
		f.handler.ServeHTTP(w, r)
	})
	f.restartPayer()
	f.buy(1)
	seen.Clear()
	f.buy(1)
}
