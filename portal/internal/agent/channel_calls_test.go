// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/api"
	"github.com/edgebft/edgebft/portal/internal/devicerelay"
	"github.com/edgebft/edgebft/portal/internal/direct"
	"github.com/edgebft/edgebft/portal/payer"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

// callFixture is a channelFixture whose device also sells calls for 3 tokens each, and can accept direct connections.
type callFixture struct {
	*channelFixture
	transport *payer.Transport
}

func serveForecast(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "sunny") }

func newCallFixture(t testing.TB, listen string, upstream http.HandlerFunc) *callFixture {
	f := newChannelPortal(t, api.Options{Reads: 1e6, Writes: 1e6, Things: t.TempDir()})
	web := httptest.NewServer(upstream)
	t.Cleanup(web.Close)
	f.device.Upstream, f.device.Routes, f.device.Listen, f.device.ReadingPrice = web.URL, "/=3", listen, 0
	f.device.Model = market.ID{1}
	s := &callFixture{f, payer.New(f.device.Portal, [32]byte{1}, t.TempDir())}
	t.Cleanup(s.transport.CloseIdleConnections)
	require.NoError(t, s.transport.SetLimits(t.Context(), payer.Limits{PerCall: 3, PerDay: 1e8}))
	return s
}

// run runs the whole device.
func (s *callFixture) run() {
	ctx, cancel := context.WithCancelCause(s.t.Context())
	ready := make(chan market.ID, 1)
	s.device.Ready = func(id market.ID) { ready <- id }
	var running sync.WaitGroup
	running.Go(func() { cancel(s.device.Run(ctx)) })
	s.t.Cleanup(running.Wait)
	select {
	case <-ready:
	case <-ctx.Done():
		s.t.Fatal(context.Cause(ctx))
	}
}

// runSeller runs a device that accepts direct connections and also sells readings. The device does not claim payments
// by itself, so the test must trigger the claims.
func (s *callFixture) runSeller() (stopListening func()) {
	d, ctx := s.device, s.t.Context()
	e, err := d.openEndpoint(ctx)
	require.NoError(s.t, err)
	p := &deviceRunner{Device: &d, brokerClient: brokerClient{client: client.New(d.Portal)}, endpoint: e}
	d.Logger = loggerOrDiscard(nil)
	require.NoError(s.t, p.syncToLedger(ctx))
	d.ReadingPrice = 3
	seller, err := newSeller(ctx, &d)
	require.NoError(s.t, err)
	ctx, cancel := context.WithCancel(ctx)
	listening, closeListener := context.WithCancel(ctx)
	var relayed, served sync.WaitGroup
	relayed.Go(func() { _ = seller.serveRelay(ctx) })
	served.Go(func() { _ = seller.serveDirect(listening, p.endpoint) })
	<-seller.loggedInAtRelay.Done()
	s.seller, s.stop = seller, sync.OnceFunc(func() {
		cancel()
		relayed.Wait()
		served.Wait()
		require.NoError(s.t, seller.file.close())
	})
	s.t.Cleanup(s.stop)
	return func() {
		closeListener()
		served.Wait()
	}
}

// callWithPromise makes a call on a given channel. The caller closes the body.
func (s *callFixture) callWithPromise(c *client.Channel, cum uint64) *http.Response {
	peer, err := direct.Find(s.t.Context(), s.seller.client, direct.Peer{Device: direct.ID(s.id())})
	require.NoError(s.t, err)
	r := httptest.NewRequestWithContext(s.t.Context(), http.MethodGet, "https://device.invalid/", nil)
	r.Header.Set(direct.PriceHeader, "3")
	r.Header.Set(direct.PromiseHeader, direct.FormatPromise(market.SignPromise(auth.RealApp(), [32]byte{1}, 7, c.ID, cum)))
	response, err := direct.NewLink(&[32]byte{1}, peer, nil).RoundTrip(r)
	require.NoError(s.t, err)
	return response
}

func (s *callFixture) requireCallStatus(status int, c *client.Channel, cum uint64) {
	s.t.Helper()
	response := s.callWithPromise(c, cum)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	require.NoError(s.t, err)
	require.Equal(s.t, status, response.StatusCode, "%s", body)
}

// newGetFunc returns a function that fetches a URL and returns the size of the body.
func newGetFunc(t testing.TB, via http.RoundTripper, url string) func() int64 {
	r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	return func() int64 {
		response, err := via.RoundTrip(r)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		n, err := io.Copy(io.Discard, response.Body)
		if err != nil || response.StatusCode != http.StatusOK {
			t.Fatal(response.Status, err)
		}
		return n
	}
}

func (s *callFixture) newPaidGetFunc(path string) func() int64 {
	return newGetFunc(s.t, s.transport, fmt.Sprintf("edgebft://%x%s", s.id(), path))
}

func TestReadingsAndCallsShareAChannel(t *testing.T) {
	t.Parallel()
	s := newCallFixture(t, "127.0.0.1:0", serveForecast)
	stopListening := s.runSeller()
	c := s.open(100)
	s.buy(c, 3)
	s.requireCallStatus(http.StatusPaymentRequired, c, 3)
	s.requireCallStatus(http.StatusOK, c, 6)
	_, err := c.Pay(t.Context())
	require.ErrorContains(t, err, "used the promise for a call", "the last reading is not a new one")
	s.buy(c, 9)
	require.Empty(t, s.relay.Traffic(), "the portal saw no reading")
	stopListening()
	s.buy(c, 12)
	require.NotEmpty(t, s.relay.Traffic())
	require.NoError(t, c.Close(t.Context()))
	require.Equal(t, "closed 12", s.outcome(c))
}

func TestClaimIncludesTheCallInProgress(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, end := range map[string]func(*callFixture, *client.Channel){
		"settle": func(s *callFixture, c *client.Channel) { s.send(&market.ChannelStartSettle{Channel: c.ID}) },
		"close":  func(s *callFixture, c *client.Channel) { require.NoError(s.t, c.Close(s.t.Context())) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newCallFixture(t, "127.0.0.1:0", func(w http.ResponseWriter, r *http.Request) {
				_ = http.NewResponseController(w).Flush()
				<-r.Context().Done()
			})
			s.runSeller()
			c := s.open(100)
			response := s.callWithPromise(c, 3)
			defer response.Body.Close()
			s.seller.offerReading(1)
			require.NotNil(t, s.seller.sell(t.Context(), market.Promise{Channel: c.ID, Cum: 3}).Refusal)
			end(s, c)
			require.NoError(t, s.seller.claimDueChannels(t.Context(), time.Now()))
			_, err := io.ReadAll(response.Body)
			require.Error(t, err, "an endless response cannot postpone the claim")
			_, release, err := s.seller.Hold(t.Context(), c.ID, func() {})
			require.NoError(t, err)
			defer release() // keep this second call open: it must not delay the claim either
			require.NoError(t, s.seller.claimDueChannels(t.Context(), time.Now()))
			require.Equal(t, "closed 3", s.outcome(c))
		})
	}
}

func TestClaimedChannelPaysNoMore(t *testing.T) {
	t.Parallel()
	s := newCallFixture(t, "127.0.0.1:0", serveForecast)
	s.runSeller()
	c := s.open(100)
	s.requireCallStatus(http.StatusOK, c, 3)
	s.stop()
	s.runSeller()
	s.requireCallStatus(http.StatusPaymentRequired, c, 3)
	claims := ChannelClaims{User: User{s.device.Portal, [32]byte{3}}, Promises: s.device.Promises}
	require.NoError(t, claims.Run(t.Context()))
	s.requireCallStatus(http.StatusConflict, c, 6)
	require.NoError(t, os.RemoveAll(callsDir(s.device.Promises)), "as if the mark could not be written")
	require.NoError(t, s.seller.claimDueChannels(t.Context(), time.Now()))
	s.requireCallStatus(http.StatusConflict, c, 3)
	require.Equal(t, "closed 3", s.outcome(c))
}

func TestRelayedReadingsNeedARecentLedger(t *testing.T) {
	t.Parallel()
	f := newChannelPortal(t, api.Options{ProvedAge: func() (time.Duration, bool) { return 24 * time.Hour, true }})
	f.start()
	_, err := f.open(100).Last(t.Context())
	require.ErrorContains(t, err, "half the settlement period")
}

func TestTunnelsAreLimitedPerAddress(t *testing.T) {
	t.Parallel()
	f := newChannelPortal(t, api.Options{Reads: 1e6})
	ctx, url, online := t.Context(), f.device.Portal, make(chan struct{})
	dial := func() (net.Conn, error) { return devicerelay.DialTunnel(ctx, url, f.id()) }
	f.start()
	_, err := dial()
	require.ErrorContains(t, err, "without --upstream")
	f.stop()
	go func() {
		_ = devicerelay.Sell(ctx, url, f.device.Key, devicerelay.Offer{Device: f.id(), Calls: true}, func() { close(online) },
			func(ctx context.Context, q *devicerelay.Request) devicerelay.Reply {
				_, _ = devicerelay.AcceptTunnel(ctx, url, q.Tunnel) // ends with the payer's connection
				return devicerelay.Reply{}
			})
	}()
	<-online
	var c net.Conn
	for range 64 {
		c, err = dial()
		require.NoError(t, err)
		defer c.Close()
	}
	_, err = dial()
	require.ErrorContains(t, err, "already has 64 tunnels")
	require.NoError(t, c.Close())
	testenv.Eventually(t, "a free tunnel", func() bool {
		c, err := dial()
		return err == nil && c.Close() == nil
	})
}

// liveHeapBytes returns the size of the reachable objects. A collection also keeps everything that other goroutines
// allocate while it runs, so those bytes are subtracted. Under the race detector, which makes a sync.Pool drop buffers
// at random, they exceed a megabyte during a transfer.
func liveHeapBytes() int64 {
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	runtime.GC() // a second collection empties the sync.Pools
	runtime.ReadMemStats(&after)
	return int64(after.HeapAlloc) - int64(after.TotalAlloc-before.TotalAlloc)
}

// The test is not parallel, because it measures the heap of the process: device, portal and payer.
func TestDeviceMemoryIsFlat(t *testing.T) {
	testenv.Slow(t)
	for name, listen := range map[string]string{"direct": "127.0.0.1:0", "tunnel": ""} {
		t.Run(name, func(t *testing.T) {
			calls, size := testenv.Size(400, 4000), testenv.Size(16<<20, 128<<20)
			streaming := make(chan int64, 1)
			s := newCallFixture(t, listen, func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path == "/large" {
					part := make([]byte, 32<<10)
					for range size / len(part) {
						_, _ = w.Write(part)
					}
					streaming <- liveHeapBytes()
				}
			})
			s.run()
			get := s.newPaidGetFunc("/")
			get()
			before := liveHeapBytes()
			for range calls {
				get()
			}
			require.Less(t, liveHeapBytes()-before, int64(256<<10))
			require.EqualValues(t, size, s.newPaidGetFunc("/large")())
			require.Less(t, <-streaming-before, int64(1<<20))
		})
	}
}

// BenchmarkPaidCalls buys calls in sequence on one channel, and then makes as many plain calls to the same upstream.
// With -cpu 1, payer, device, upstream and portal share a core.
func BenchmarkPaidCalls(b *testing.B) {
	for _, c := range []struct{ name, listen string }{{"direct", "127.0.0.1:0"}, {"tunnel", ""}} {
		b.Run(c.name, func(b *testing.B) {
			s := newCallFixture(b, c.listen, serveForecast)
			s.run()
			paid, plain := s.newPaidGetFunc("/"), newGetFunc(b, new(http.Transport), s.device.Upstream)
			paid()
			plain()
			for b.Loop() {
				paid()
			}
			start := time.Now()
			for range b.N {
				plain()
			}
			baseline, n := time.Since(start), float64(b.N)
			b.ReportMetric(n/b.Elapsed().Seconds(), "calls/s")
			b.ReportMetric(1e3*baseline.Seconds()/n, "plain-ms")
			b.ReportMetric(1e3*(b.Elapsed()-baseline).Seconds()/n, "added-ms")
			_, stored, err := readPromises(s.device.Promises, loggerOrDiscard(nil))
			require.NoError(b, err)
			require.EqualValues(b, 3*(b.N+1), stored[0].Cum)
		})
	}
}

// BenchmarkPaidPosts is like BenchmarkPaidCalls, but each call has a body, and thus its own connection to the upstream.
func BenchmarkPaidPosts(b *testing.B) {
	s := newCallFixture(b, "127.0.0.1:0", serveForecast)
	s.run()
	web, url := &http.Client{Transport: s.transport}, fmt.Sprintf("edgebft://%x/", s.id())
	post := func() {
		response, err := web.Post(url, "application/json", strings.NewReader(`{"hours": 3}`))
		require.NoError(b, err)
		defer response.Body.Close()
		_, err = io.Copy(io.Discard, response.Body)
		require.NoError(b, err)
		require.Equal(b, http.StatusOK, response.StatusCode)
	}
	post()
	for b.Loop() {
		post()
	}
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "calls/s")
}
