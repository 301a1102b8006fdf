// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/api"
	"github.com/edgebft/edgebft/portal/internal/devicerelay"
	"github.com/edgebft/edgebft/portal/internal/portaltest"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

// channelFixture is a portal on loopback with a payer (account 1) and a device (account 2) that charges 3 per reading.
type channelFixture struct {
	t      testing.TB
	relay  devicerelay.Relay
	device Device
	seller *seller
	stop   func()
	payer  *client.Account
	// tamper, if set, rewrites the next response.
	tamper atomic.Pointer[func([]byte) []byte]
}

func newChannelFixture(t testing.TB, rules ...func(*market.Genesis)) *channelFixture {
	now := time.Now() // The clock stands still, so the rate limit allows 100 unpaid requests in all.
	f := newChannelPortal(t, api.Options{Now: func() time.Time { return now }}, rules...)
	f.start()
	return f
}

// newChannelPortal registers the device without starting it.
func newChannelPortal(t testing.TB, o api.Options, rules ...func(*market.Genesis)) *channelFixture {
	scheme := auth.RealApp()
	g := &market.Genesis{Chain: 7, Rules: market.MaxRules(), F: 1, Replicas: []uint64{3, 4, 5, 6}, AdminQuorum: 1}
	for id := byte(1); id <= 6; id++ {
		g.Accounts = append(g.Accounts, market.GenesisAccount{ID: uint64(id), Key: scheme.Public([32]byte{id}), Balance: 1e9})
	}
	g.Accounts[0].Roles = market.Admin | market.OEM
	for _, change := range rules {
		change(g)
	}
	f, cluster := &channelFixture{t: t}, portaltest.New(t, g, scheme)
	o.Relay = &f.relay
	h, err := api.New(cluster.Ledger, cluster, o)
	require.NoError(t, err)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPost || f.tamper.Load() == nil {
			h.ServeHTTP(w, r)
			return
		}
		response := httptest.NewRecorder()
		h.ServeHTTP(response, r)
		_, _ = w.Write((*f.tamper.Swap(nil))(response.Body.Bytes()))
	}))
	t.Cleanup(server.Close)
	f.device = Device{Portal: server.URL, Key: [32]byte{2}, ReadingPrice: 3, Promises: filepath.Join(t.TempDir(), "p")}
	f.device.Owner = &[32]byte{3}
	f.payer, err = client.New(server.URL).Account(t.Context(), [32]byte{1})
	require.NoError(t, err)
	f.send(&market.ModelPut{Model: market.ID{1}, Class: 1})
	f.send(&market.DeviceRegister{DeviceKey: scheme.Public(f.device.Key), Model: market.ID{1}},
		market.Signer{Role: market.RoleOwner, Account: 3, Seed: [32]byte{3}},
		market.Signer{Role: market.RoleDevice, Seed: f.device.Key})
	return f
}

func (f *channelFixture) id() market.ID { return market.DeviceID(auth.RealApp().Public(f.device.Key)) }

func (f *channelFixture) send(p market.Payload, co ...market.Signer) {
	_, err := f.payer.Send(f.t.Context(), p, co...)
	require.NoError(f.t, err)
}

func newSeller(ctx context.Context, d *Device) (*seller, error) {
	s, err := openSeller(d)
	if err != nil {
		return nil, err
	}
	if err := s.connect(ctx); err != nil {
		return nil, errors.Join(err, s.file.close())
	}
	return s, nil
}

func (f *channelFixture) start() {
	ctx, cancel := context.WithCancel(f.t.Context())
	s, err := newSeller(ctx, &f.device)
	require.NoError(f.t, err)
	done := make(chan error)
	go func() {
		s.run(ctx)
		done <- s.file.close()
	}()
	f.seller, f.stop = s, sync.OnceFunc(func() {
		cancel()
		require.NoError(f.t, <-done)
		require.Eventually(f.t, func() bool { return f.relay.Seller(2) == nil }, time.Minute, time.Millisecond)
	})
	f.t.Cleanup(f.stop)
	require.Eventually(f.t, func() bool { return f.relay.Seller(2) != nil }, time.Minute, time.Millisecond)
}

func (f *channelFixture) open(deposit uint64) *client.Channel {
	offer, err := client.New(f.device.Portal).ReadingOffer(f.t.Context(), f.id())
	require.NoError(f.t, err)
	c, err := f.payer.OpenChannel(f.t.Context(), offer, deposit)
	require.NoError(f.t, err)
	return c
}

// buy buys one reading, and checks that the channel's total payment is then cum.
func (f *channelFixture) buy(c *client.Channel, cum uint64) {
	f.seller.offerReading(float64(cum))
	s, err := c.Pay(f.t.Context())
	if err != nil || s.Cum != cum || s.Value != float64(cum) {
		require.FailNow(f.t, fmt.Sprintf("sale %+v, error %v; want total and value %d", s, err, cum))
	}
}

func (f *channelFixture) outcome(c *client.Channel) string {
	r, err := fetchChannel(f.t.Context(), f.seller.client, c.ID)
	require.NoError(f.t, err)
	return fmt.Sprint(r.State, " ", r.Paid)
}

func TestChannelResumesAfterLostRepliesAndRestarts(t *testing.T) {
	t.Parallel()
	f := newChannelFixture(t)
	first := f.open(1000)
	f.buy(first, 3)
	f.tamper.Store(new(func([]byte) []byte { panic(http.ErrAbortHandler) }))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	first.OnRetry = func(error) { cancel() }
	f.seller.offerReading(6)
	_, err := first.Pay(ctx)
	require.ErrorIs(t, err, context.Canceled)
	f.stop()
	f.start()
	s, err := first.Pay(t.Context())
	require.NoError(t, err)
	require.Equal(t, []any{6.0, uint64(6)}, []any{s.Value, s.Cum}, "the lost reading, paid once")

	found, err := f.payer.Channels(t.Context())
	require.NoError(t, err)
	for cum := uint64(9); cum <= 330; cum += 3 { // more than the rate limit
		f.buy(found[0], cum)
	}
	f.buy(first, 333)
	require.EqualValues(t, 111, f.relay.Traffic()[first.ID][0].Count)
	require.NoError(t, first.Close(t.Context()))
	require.Equal(t, "closed 333", f.outcome(first))
	require.Zero(t, first.Until, "no third transaction")
	_, err = found[0].Pay(t.Context())
	require.ErrorContains(t, err, "the channel is closed")
}

func TestChannelPayerChecksReplies(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ from, to, want string }{
		{`"cum":"3"`, `"cum":"90"`, "does not match"},
		{`"price":"3"`, `"price":"0"`, "does not match"},
		{`"price":"3"`, `"price":"4"`, "above the limit"},
	} {
		f := newChannelFixture(t)
		opened := f.open(100)
		f.buy(opened, 3)
		resumed, err := f.payer.Channel(t.Context(), opened.ID)
		require.NoError(t, err)
		resumed.MaxPrice = 3
		f.tamper.Store(new(func(b []byte) []byte { return bytes.Replace(b, []byte(c.from), []byte(c.to), 1) }))
		_, err = resumed.Pay(t.Context())
		require.ErrorContains(t, err, c.want)
		f.buy(resumed, 6)
	}
}

func TestChannelDepositLimitsPayments(t *testing.T) {
	t.Parallel()
	f := newChannelFixture(t, func(g *market.Genesis) { g.Rules = 1 })
	c := f.open(5)
	f.buy(c, 3)
	_, err := c.Pay(t.Context())
	require.ErrorIs(t, err, client.ErrDepositSpent)
	f.send(&market.ChannelDeposit{Channel: c.ID, Amount: 1})
	f.buy(c, 6)
	unused := f.open(5)
	require.NoError(t, unused.Close(t.Context()))
	require.Equal(t, "closed 0", f.outcome(unused))
}

func TestSellerRefusesInvalidPromises(t *testing.T) {
	t.Parallel()
	f := newChannelFixture(t)
	channel := f.open(100)
	f.buy(channel, 3)
	key := f.seller.scheme.Public([32]byte{1})
	expired, cancel := context.WithCancel(t.Context())
	cancel()
	for _, c := range []struct {
		signer      byte
		cum, settle uint64
		want        string
	}{
		{3, 6, msPerHour, "not signed"},
		{3, 0, msPerHour, "not signed"},
		{1, 5, msPerHour, "adds only 2"},
		{1, 101, msPerHour, "exceeds the deposit"},
		{1, 6, msPerHour - 1, "settlement period"},
		{1, 6, msPerHour, "no new reading"},
	} {
		p := market.SignPromise(f.seller.scheme, [32]byte{c.signer}, 7, channel.ID, c.cum)
		q := devicerelay.Request{Promise: p.Append(nil), PayerKey: key[:], Deposit: 100, SettleMS: c.settle}
		r := f.seller.handleRelayRequest(expired, &q)
		require.Equal(t, devicerelay.Reply{Refusal: r.Refusal}, r)
		require.ErrorContains(t, r.Refusal, c.want)
	}
	err := devicerelay.Sell(t.Context(), f.device.Portal, [32]byte{3}, devicerelay.Offer{Device: f.id(), Price: 1}, nil, nil)
	require.ErrorContains(t, err, "the device's signature")
	f.buy(channel, 6)
}

func TestSellerClaimsWhenDue(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, c := range map[string]struct {
		deposit uint64
		settle  bool
		idle    time.Duration
		want    string
	}{
		"paused":     {100, false, time.Hour, "open 0"},
		"abandoned":  {100, false, 25 * time.Hour, "closed 3"},
		"just spent": {5, false, 0, "open 0"},
		"spent":      {5, false, time.Hour, "closed 3"},
		"settling":   {100, true, 0, "closed 3"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newChannelFixture(t)
			channel := f.open(c.deposit)
			f.buy(channel, 3)
			if c.settle {
				f.send(&market.ChannelStartSettle{Channel: channel.ID})
			}
			for range 2 { // the second pass prunes the closed channels
				require.NoError(t, f.seller.claimDueChannels(t.Context(), time.Now().Add(c.idle)))
				require.Equal(t, c.want, f.outcome(channel))
			}
			_, stored, err := readPromises(f.device.Promises, f.seller.log)
			require.NoError(t, err)
			require.Equal(t, strings.HasPrefix(c.want, "open"), len(stored) == 1)
		})
	}
}

func TestChannelClaimsWithoutTheDevice(t *testing.T) {
	t.Parallel()
	f := newChannelFixture(t, func(g *market.Genesis) { g.Rules = 5 })
	a, b := f.open(10), f.open(10)
	f.buy(a, 3)
	f.buy(b, 3)
	f.stop()
	require.NoError(t, a.Close(t.Context()))
	claim := func(key byte, id market.ID) error {
		x := ChannelClaims{User: User{f.device.Portal, [32]byte{key}}, Promises: f.device.Promises, Channel: id}
		return x.Run(t.Context())
	}
	require.ErrorContains(t, claim(1, a.ID), "use the device's key")
	require.ErrorContains(t, claim(2, market.ID{9}), "has no promise")
	require.NoError(t, claim(2, b.ID))
	require.Equal(t, "settling 0", f.outcome(a))
	require.NoError(t, claim(2, market.ID{}))
	require.Equal(t, "closed 3", f.outcome(a))
}

func TestPromiseFileReusesSlotsAndSkipsCorruption(t *testing.T) {
	t.Parallel()
	path, log := filepath.Join(t.TempDir(), "p"), loggerOrDiscard(nil)
	f, _, err := openPromises(path, log)
	require.NoError(t, err)
	_, _, err = openPromises(path, log)
	require.ErrorContains(t, err, "another process")
	sale := func(n byte) *soldReading { return &soldReading{Promise: market.Promise{Channel: market.ID{n}, Cum: 1}} }
	require.NoError(t, errors.Join(f.put(sale(1)), f.put(sale(2)), f.remove(market.ID{1}), f.put(sale(3))))
	require.EqualValues(t, 3*promiseSlotSize, f.size)
	_, err = f.file.WriteAt([]byte{9}, promiseSlotSize+20)
	require.NoError(t, errors.Join(err, f.close()))
	_, stored, err := readPromises(path, log)
	require.NoError(t, err)
	require.Equal(t, []soldReading{*sale(2)}, stored)
	require.NoError(t, os.WriteFile(path, []byte("a key"), 0o600))
	_, _, err = openPromises(path, log)
	require.ErrorContains(t, err, "not a promise file")
}

// BenchmarkPromises buys readings in sequence on one channel: signature, HTTP, portal, WebSocket, verification, file
// write and reply. With -cpu 1, payer, portal and device share a core.
func BenchmarkPromises(b *testing.B) {
	f := newChannelFixture(b)
	c, cum := f.open(1e9), uint64(0)
	for b.Loop() {
		cum += 3
		f.buy(c, cum)
	}
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "promises/s")
	require.NoError(b, c.Close(b.Context()))
	require.Equal(b, cum, c.Paid)
}
