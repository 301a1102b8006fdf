// SPDX-License-Identifier: Apache-2.0

package payer

import (
	"crypto/tls"
	"encoding/json"
	"io"
	"log"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/internal/direct"
	"github.com/edgebft/edgebft/workloads/market"
)

// replaceDevice stops the device, and serves a handler at its address.
func (f *fixture) replaceDevice(seed byte, h http.HandlerFunc) {
	f.stop()
	l, err := tls.Listen("tcp", f.device.Listen, direct.ServerTLS([32]byte{seed}))
	require.NoError(f, err)
	s := &http.Server{Handler: h, ErrorLog: log.New(io.Discard, "", 0)}
	go func() { _ = s.Serve(l) }()
	f.Cleanup(func() { _ = s.Close() })
}

// mockDevice is a dishonest device. It keeps every payment promise, and reports the largest one as the amount charged.
type mockDevice struct {
	*fixture
	mu              sync.Mutex
	price           uint64
	largestPromises map[market.ID]market.Promise
	balances        map[market.ID]direct.Balance
	respond         behaviour
}

// behaviour defines how a mockDevice responds to a call that carries a payment promise.
type behaviour func(*mockDevice, http.ResponseWriter, market.Promise)

func (f *fixture) startMockDevice(price uint64, b behaviour) *mockDevice {
	m := &mockDevice{fixture: f, price: price, respond: b}
	m.largestPromises, m.balances = map[market.ID]market.Promise{}, map[market.ID]direct.Balance{}
	f.replaceDevice(station, m.handle)
	return m
}

func (m *mockDevice) handle(w http.ResponseWriter, r *http.Request) {
	m.mu.Lock()
	defer m.mu.Unlock()
	var id direct.ID
	if id.UnmarshalText([]byte(strings.TrimPrefix(r.URL.Path, direct.ChannelsPath))) == nil {
		_ = json.NewEncoder(w).Encode(m.balances[market.ID(id)])
		return
	}
	p, err := direct.ParsePromise(r.Header.Get(direct.PromiseHeader))
	if err != nil {
		m.demandPayment(w, p)
		return
	}
	if p.Cum > m.largestPromises[p.Channel].Cum {
		m.largestPromises[p.Channel], m.balances[p.Channel] = p, direct.Balance{Promise: direct.FormatPromise(p)}
	}
	m.respond(m, w, p)
}

func (m *mockDevice) demandPayment(w http.ResponseWriter, _ market.Promise) {
	terms := &direct.Terms{Routes: direct.Routes{{Path: "/", Price: m.price}}}
	direct.Refusal{Problem: direct.PaymentRequired, Terms: terms}.Respond(w)
}

func (m *mockDevice) reportClosed(w http.ResponseWriter, p market.Promise) {
	m.balances[p.Channel] = direct.Balance{Promise: direct.FormatPromise(p), Closed: true}
	direct.Refusal{Problem: direct.ChannelClosed}.Respond(w)
}

func (m *mockDevice) claimableTotal() (total int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, p := range m.largestPromises {
		total += int(p.Cum)
	}
	return total
}

func TestDishonestDeviceGetsAtMostTheLimits(t *testing.T) {
	testenv.Slow(t)
	for name, b := range map[string]behaviour{
		"keeps refused promises":     (*mockDevice).demandPayment,
		"reports channels as closed": (*mockDevice).reportClosed,
		"claims and reports closed": func(m *mockDevice, w http.ResponseWriter, p market.Promise) {
			m.send(owner, p.Claim())
			m.reportClosed(w, p)
		},
		"raises the price": func(m *mockDevice, w http.ResponseWriter, p market.Promise) {
			m.price++
			m.demandPayment(w, p)
		},
		"hides its total": func(m *mockDevice, w http.ResponseWriter, p market.Promise) {
			delete(m.balances, p.Channel)
			m.demandPayment(w, p)
		},
		"reports a higher charge": func(_ *mockDevice, w http.ResponseWriter, _ market.Promise) {
			w.Header().Set(PriceHeader, "500")
		},
		"redirects to itself": func(_ *mockDevice, w http.ResponseWriter, _ market.Promise) {
			w.Header().Set("Location", "/again")
			w.WriteHeader(http.StatusTemporaryRedirect)
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, withFee)
			f.setLimits(25, 100)
			m := f.startMockDevice(4, b)
			for range 8 {
				before := m.claimableTotal()
				got := outcome(f.payer, f.request("/forecast"))
				require.LessOrEqual(t, m.claimableTotal()-before, 10, got)
			}
			var account struct {
				Fees int `json:"nonce,string"`
			}
			require.NoError(t, f.api.Get(t.Context(), "/v1/accounts/4", &account))
			require.Positive(t, m.claimableTotal())
			require.LessOrEqual(t, m.claimableTotal()+account.Fees, 25)
		})
	}
}

func TestFalseTotalIsRejected(t *testing.T) {
	f := newFixture(t)
	m := f.startMockDevice(2, func(m *mockDevice, w http.ResponseWriter, p market.Promise) {
		p.Cum += 4
		m.balances[p.Channel] = direct.Balance{Promise: direct.FormatPromise(p)}
		m.demandPayment(w, p)
	})
	f.call("/forecast", "never promised")
	f.call("/forecast", "never promised")
	require.Equal(t, 2, m.claimableTotal())
}

func TestDeviceCannotLockUnlimitedDeposits(t *testing.T) {
	testenv.Campaign(t)
	f := newFixture(t)
	f.startMockDevice(1, (*mockDevice).reportClosed)
	for range maxSettlingChannels / maxPaymentAttempts {
		f.call("/forecast", "409")
	}
	f.call("/forecast", "still settling")
	require.Len(t, f.channels(), maxSettlingChannels)
}

func TestBrokenConnectionRepeatsTheSamePromise(t *testing.T) {
	f := newFixture(t)
	f.startMockDevice(2, func(_ *mockDevice, _ http.ResponseWriter, p market.Promise) {
		if assert.EqualValues(t, 2, p.Cum); f.executedCalls.Add(1) == 1 {
			panic(http.ErrAbortHandler)
		}
	})
	f.buy(1)
	list, _ := f.payments()
	require.Equal(t, []string{"/ GET /forecast 2"}, list)
}
