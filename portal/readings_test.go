// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"context"
	"encoding/csv"
	"encoding/hex"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/internal/base/ports"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/internal/portaltest"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

// setBalance sets an account's genesis balance, and adjusts the registrar's so that the supply is unchanged.
func setBalance(f *founding.File, name string, balance int64) {
	var rest *founding.Account
	for i := range f.Accounts {
		if f.Accounts[i].Name == "registrar" {
			rest = &f.Accounts[i]
		}
	}
	for i := range f.Accounts {
		if a := &f.Accounts[i]; a.Name == name {
			rest.Balance += a.Balance - balance
			a.Balance = balance
		}
	}
}

// requireBalancesByName checks the current balances of the named genesis accounts, and that the supply is conserved.
func (w *testMarket) requireBalancesByName(g *testPortal, want map[string]string) {
	w.t.Helper()
	for name, balance := range want {
		require.Equal(w.t, balance, g.get(fmt.Sprintf("/v1/accounts/%d", w.wallet(name).Account))["balance"], name)
	}
	w.requireSupplyConserved(g)
}

// plug is a device that alice owns, with an agent that can be started and stopped.
type plug struct {
	*testMarket
	Device
	id   market.ID
	stop func()
}

func (w *testMarket) newPlug(g *testPortal, seed byte) *plug {
	maker, owner := [32]byte(w.seeds["maker"]), [32]byte(w.seeds["alice"])
	key := founders.Seed{seed, 31: 1}
	p := &plug{testMarket: w, id: market.DeviceID(market.Key(key.Public())), Device: Device{
		Portal: g.url, Key: key, Maker: &maker, Owner: &owner, Title: "Kitchen plug", Pause: 5 * time.Millisecond,
		Logger: slog.New(slog.NewTextHandler(os.Stderr, nil)),
	}}
	w.t.Cleanup(func() {
		if p.stop != nil {
			p.stop()
		}
	})
	return p
}

// start returns when the device is connected.
func (p *plug) start() {
	p.t.Helper()
	ready := make(chan market.ID, 1)
	p.Ready = func(id market.ID) { ready <- id }
	end := p.run(p.Run)
	select {
	case id := <-ready:
		require.Equal(p.t, p.id, id)
	case <-time.After(waitTimeout):
		require.Fail(p.t, "timed out waiting for the device to connect")
	}
	p.stop = func() {
		p.stop = nil
		require.NoError(p.t, end())
	}
}

// run starts an agent in the background. end cancels it, waits for it to return, and returns its error.
func (w *testMarket) run(program func(context.Context) error) (end func() error) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- program(ctx) }()
	return func() error {
		cancel()
		return <-done
	}
}

// reader is an ordinary MQTT client.
type reader struct {
	paho.Client
	t              testing.TB
	received       chan [2]string // topic, message
	connectionLost chan error
}

func (w *testMarket) connectReader(b Bought) (*reader, error) {
	r := &reader{t: w.t, received: make(chan [2]string, 1<<16), connectionLost: make(chan error, 1)}
	r.Client = paho.NewClient(paho.NewClientOptions().AddBroker(b.Broker).SetUsername(b.User).SetPassword(b.Password).
		SetAutoReconnect(false).SetProtocolVersion(4).SetConnectTimeout(waitTimeout).
		SetDefaultPublishHandler(func(_ paho.Client, m paho.Message) { r.received <- [2]string{m.Topic(), string(m.Payload())} }).
		SetConnectionLostHandler(func(_ paho.Client, err error) { r.connectionLost <- err }))
	t := r.Connect()
	t.Wait()
	w.t.Cleanup(func() { r.Disconnect(0) })
	return r, t.Error()
}

func (r *reader) subscribe(topic string) bool {
	t := r.Subscribe(topic, 0, nil).(*paho.SubscribeToken)
	t.Wait()
	return t.Result()[topic] == 0
}

// next returns the next message.
func (r *reader) next() (topic, text string) {
	r.t.Helper()
	select {
	case m := <-r.received:
		return m[0], m[1]
	case <-time.After(waitTimeout):
		require.Fail(r.t, "timed out waiting for a message")
		return "", ""
	}
}

// A smart plug publishes its average reading of each minute for free, and sells access to its live readings by the
// hour.
func TestBuyHourlyAccess(t *testing.T) {
	testenv.Campaign(t)
	w := newTestMarket(t, func(f *founding.File) {
		setBalance(f, "alice", 0)
		setBalance(f, "bob", 1200)
	})
	g := w.startPortal(0)
	p := w.newPlug(g, 1)
	p.Hour = 500
	p.start()
	live, minute := feed.Topic(p.id, feed.Live), feed.Topic(p.id, feed.Minute)
	broker := g.get("/v1/status")["broker"].(map[string]any)["address"].(string)
	anonymous, err := w.connectReader(Bought{Broker: broker})
	require.NoError(t, err)
	require.True(t, anonymous.subscribe(minute))
	require.False(t, anonymous.subscribe(live))

	bob := Buyer{Portal: g.url, Key: w.seeds["bob"], Save: filepath.Join(t.TempDir(), "power.csv")}
	got := make(chan Bought, 1)
	bob.Ready = func(b Bought) { got <- b }
	first := Access{Buyer: bob, Device: p.id, For: time.Hour}
	saved := w.run(first.Run)
	hour := <-got
	bought, err := w.connectReader(hour)
	require.NoError(t, err)
	require.True(t, bought.subscribe(live))
	require.True(t, bought.subscribe(minute))
	var last []float64
	means := 0
	for means < 3 {
		topic, text := bought.next()
		v, err := strconv.ParseFloat(text, 64)
		require.NoError(t, err)
		if topic == live {
			last = append(last, v)
			continue
		}
		if len(last) >= 120 { // otherwise this minute began before the subscription
			sum := 0.0
			for _, v := range last[len(last)-120:] {
				sum += v
			}
			require.Equal(t, sum/120, v)
			for received := ""; received != text; _, received = anonymous.next() {
			}
			means++
		}
		last = nil
	}

	again := Access{Buyer: bob, Device: p.id, For: time.Hour}
	again.Save = ""
	require.NoError(t, again.Run(context.Background()))
	require.Equal(t, hour.Until+3_600_000, (<-got).Until)
	for len(bought.received) > 0 {
		bought.next()
	}
	bought.next()
	require.Empty(t, bought.connectionLost, "the connection stays open")
	err = again.Run(context.Background())
	require.ErrorContains(t, err, "balance is 200")
	w.requireBalancesByName(g, map[string]string{"alice": "1000", "bob": "200"})

	require.NoError(t, saved())
	f, err := os.Open(bob.Save)
	require.NoError(t, err)
	defer f.Close()
	rows, err := csv.NewReader(f).ReadAll()
	require.NoError(t, err)
	require.Equal(t, []string{"time", "device", "value"}, rows[0])
	require.Greater(t, len(rows), 240)
	require.Equal(t, fmt.Sprintf("%x", p.id), rows[1][1])
}

// After a broker crash, a buyer's password still works, and the access still expires on time.
func TestAccessSurvivesBrokerCrash(t *testing.T) {
	testenv.Campaign(t)
	t.Run("embedded", func(t *testing.T) {
		w := newTestMarket(t, nil)
		g := w.startPortal(0)
		checkAccessAcrossCrashes(w, g, g)
	})
	t.Run("mosquitto", func(t *testing.T) {
		free, err := ports.Free("127.0.0.1", 1)
		require.NoError(t, err)
		m := portaltest.NewMosquitto(t, free[0])
		w := newTestMarket(t, nil)
		at := *m.URL
		at.User = url.UserPassword(at.User.Username(), m.Password)
		g := w.startPortal(0, envPortalMosquitto+"="+at.String())
		checkAccessAcrossCrashes(w, g, m, g)
	})
}

// restartable is a process that can be killed and restarted.
type restartable interface {
	Kill()
	Start()
}

func checkAccessAcrossCrashes(w *testMarket, g *testPortal, crashes ...restartable) {
	t := w.t
	p := w.newPlug(g, 1)
	p.start()
	p.stop()
	ctx := context.Background()
	alice, err := client.New(g.url).Account(ctx, w.seeds["alice"])
	require.NoError(t, err)
	_, err = alice.Send(ctx, &market.TopicPut{Device: p.id, Topic: feed.Hash(feed.Live), Kind: market.Live, UnitPrice: 1, UnitMS: 1000})
	require.NoError(t, err)

	// The plug publishes the current time by the broker's clock.
	status := g.get("/v1/status")["broker"].(map[string]any)
	key, err := hex.DecodeString(status["key"].(string))
	require.NoError(t, err)
	origin := time.Unix(0, w.Origin)
	now := func() uint64 { return uint64(time.Since(origin).Milliseconds()) }
	device := paho.NewClient(paho.NewClientOptions().AddBroker(status["address"].(string)).SetProtocolVersion(4).
		SetConnectRetry(true).SetConnectRetryInterval(10 * time.Millisecond).SetMaxReconnectInterval(10 * time.Millisecond).
		SetCredentialsProvider(func() (string, string) {
			return fmt.Sprintf("%x", p.id), feed.NewPass(auth.RealApp(), p.Key, uint32(w.genesisFile.Chain), p.id, [32]byte(key), now()+60_000).Password()
		}))
	device.Connect().Wait()
	defer device.Disconnect(0)
	end := w.run(func(ctx context.Context) error {
		tick := time.NewTicker(5 * time.Millisecond)
		defer tick.Stop()
		for ctx.Err() == nil {
			device.Publish(feed.Topic(p.id, feed.Live), 0, false, fmt.Sprint(now()))
			<-tick.C
		}
		return nil
	})
	defer func() { require.NoError(t, end()) }()

	buy := func(name string, d time.Duration) (b Bought) {
		a := Access{Device: p.id, For: d, Buyer: Buyer{Portal: g.url, Key: w.seeds[name], Ready: func(x Bought) { b = x }}}
		require.NoError(t, a.Run(ctx))
		return b
	}
	long, short := buy("bob", time.Hour), buy("provider", 10*time.Second)
	for _, b := range []Bought{long, short} {
		r, err := w.connectReader(b)
		require.NoError(t, err)
		require.True(t, r.subscribe(b.Topic))
		r.next()
	}
	var r *reader
	for _, x := range crashes {
		x.Kill()
		x.Start()
		// A portal that has not yet detected Mosquitto's restart accepts the reader, and then disconnects all clients.
		testenv.Eventually(t, "the reader reconnects", func() bool {
			r, err = w.connectReader(long)
			return err == nil
		})
		require.True(t, r.subscribe(long.Topic))
		r.next()
	}
	// A slow restart is an outage, which pauses ledger time and thus extends the access.
	until := func() uint64 {
		paused, _ := g.get("/v1/status")["paused"].(string)
		ms, _ := strconv.ParseUint(paused, 10, 64)
		return short.Until + ms
	}
	testenv.Eventually(t, "the ledger's clock runs again", func() bool {
		stalled := g.get("/v1/status")["stalled"]
		return stalled == nil || stalled == "0"
	})
	if r, err := w.connectReader(short); err == nil { // the portal restarted before the short access expired
		r.subscribe(short.Topic)
		<-r.connectionLost
		for end := until(); len(r.received) > 0; {
			_, text := r.next()
			at, err := strconv.ParseUint(text, 10, 64)
			require.NoError(t, err)
			require.Less(t, at, end)
		}
	}
	testenv.Eventually(t, "the short access expires", func() bool { return now() >= short.Until && now() >= until() })
	_, err = w.connectReader(short)
	require.Error(t, err)
	for len(r.received) > 0 {
		r.next()
	}
	r.next()
	require.Empty(t, r.connectionLost)
	w.requireBalancesByName(g, map[string]string{"alice": "53610", "bob": "46400", "provider": "39990"})
}

// A buyer wins the auction for a plug while the plug is offline. The plug delivers the key after it restarts.
func TestOfflineDeviceDeliversAuctionKeyAfterRestart(t *testing.T) {
	testenv.Campaign(t)
	skipIfShort(t)
	w := newTestMarket(t, func(f *founding.File) { f.Params = founding.Params{"w_min_ms": 1000} })
	g := w.startPortal(0)
	p := w.newPlug(g, 1)
	p.Least = 500
	p.start()
	p.stop()
	bob := Auction{
		Buyer: Buyer{Portal: g.url, Key: w.seeds["bob"], Save: filepath.Join(t.TempDir(), "power.csv")},
		Where: "class=1", Bid: 800, Most: 1000, Term: 20 * time.Second, Commit: 5 * time.Second, Reveal: 5 * time.Second,
		Bids: filepath.Join(t.TempDir(), "bids"),
	}
	got := make(chan Bought, 1)
	bob.Ready = func(b Bought) { got <- b }
	ctx, cancel := context.WithTimeout(context.Background(), 2*waitTimeout)
	defer cancel()
	c := client.New(g.url)
	status, err := c.Status(ctx)
	require.NoError(t, err)
	ended := make(chan error, 1)
	end := w.run(func(ctx context.Context) error {
		err := bob.Run(ctx)
		ended <- err
		return err
	})
	for e, err := range c.Events(ctx, "type=auctionAwarded", fmt.Sprint(status.Applied)) {
		require.NoError(t, err)
		require.EqualValues(t, 800, e.Amount)
		break
	}
	p.start()
	var b Bought
	select {
	case b = <-got:
	case err := <-ended:
		require.NoError(t, err)
		require.Fail(t, "nothing was won")
	}
	r, err := w.connectReader(b)
	require.NoError(t, err)
	require.True(t, r.subscribe(b.Topic))
	r.next()
	testenv.Eventually(t, "readings are saved", func() bool {
		info, err := os.Stat(bob.Save)
		return err == nil && info.Size() > 100
	})
	require.NoError(t, end())
	w.requireBalancesByName(g, map[string]string{"alice": "50800", "bob": "49200"})
}
