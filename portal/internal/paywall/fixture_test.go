// SPDX-License-Identifier: Apache-2.0

package paywall

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/internal/direct"
	"github.com/edgebft/edgebft/portal/internal/lastseen"
	"github.com/edgebft/edgebft/portal/internal/lastseen/ledgertest"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

const (
	anonymous = 0
	buyer     = ledgertest.Payer
	owner     = ledgertest.Owner
	stranger  = ledgertest.Stranger
)

// fixture is a device and its upstream, connected by pipes. It implements Promises for one channel.
type fixture struct {
	*testing.T
	*ledgertest.Ledger
	server                      *Server
	pipes                       *Tunnels
	stalledBodies               []io.Closer
	stop                        func()
	transports                  map[byte]*http.Transport
	upstream                    http.HandlerFunc
	executedCalls, totalCharged atomic.Uint64
	channelSemaphore            chan struct{}
	interrupt                   func()
	onCharge                    func() error
}

func (t *Tunnels) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	near, far := net.Pipe()
	t.Add(ctx, far)
	return near, nil
}

// newFixture starts a device for an upstream's URL and a list of routes.
func newFixture(t *testing.T, upstream, routes string) *fixture {
	f := &fixture{
		T: t, Ledger: ledgertest.New(), channelSemaphore: make(chan struct{}, 1), onCharge: func() error { return nil },
	}
	c := Config{Dir: t.TempDir(), Promises: f, Logger: slog.New(slog.DiscardHandler)}
	var err error
	c.Upstream, err = ParseUpstream(upstream)
	require.NoError(t, err)
	c.Terms.Routes, err = direct.ParseRoutes(routes)
	require.NoError(t, err)
	c.View = lastseen.New(f.Ledger, ledgertest.Key(ledgertest.Device), filepath.Join(c.Dir, "unsaved"), c.Logger)
	require.NoError(t, c.View.Start(t.Context(), ledgertest.DeviceID))
	f.start(c)
	return f
}

// runWithFixture runs a test in virtual time, with f.upstream as the upstream.
func runWithFixture(t *testing.T, name string, test func(*fixture)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			f := newFixture(t, "http://upstream.invalid/base/", "/paid=2,/free=free,POST /valve=owner")
			f.upstream = func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "sunny") }
			pipes, web := NewTunnels(), &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				f.executedCalls.Add(1)
				_, _ = io.Copy(io.Discard, r.Body)
				f.upstream(w, r)
			})}
			go func() { _ = web.Serve(pipes) }()
			f.server.Upstream.transport.DialContext = pipes.dial
			defer time.Sleep(time.Hour) // ends the remaining goroutines
			defer web.Close()
			defer func() {
				for _, body := range f.stalledBodies {
					_ = body.Close()
				}
			}()
			test(f)
		})
	})
}

func (f *fixture) start(c Config) {
	ctx, cancel := context.WithCancel(f.Context())
	server, pipes, done := New(ctx, c), NewTunnels(), make(chan error)
	go func() { done <- server.Serve([32]byte{ledgertest.Device}, pipes) }()
	f.server, f.transports, f.stop = server, make(map[byte]*http.Transport), sync.OnceFunc(func() {
		cancel()
		require.NoError(f, <-done)
	})
	f.pipes = pipes
	f.Cleanup(f.stop)
	for n, config := range callerTLSConfigs() {
		dial := func(ctx context.Context, network, address string) (net.Conn, error) {
			pipe, err := pipes.dial(ctx, network, address)
			return callerConn{tls.Client(pipe, config)}, err
		}
		f.transports[byte(n)] = &http.Transport{DialTLSContext: dial, DisableCompression: true}
	}
}

// callerConn closes without sending a TLS alert. A pipe has no buffer, so the alert would block until its deadline if
// the device has stopped reading. That deadline would never come: http.Transport holds a mutex while it closes a
// connection, and the clock of synctest does not advance while a goroutine waits for a mutex.
type callerConn struct{ *tls.Conn }

func (c callerConn) Close() error { return c.NetConn().Close() }

// callerTLSConfigs returns the client TLS configurations, indexed by account. Index 0 is anonymous, and the last entry
// has a key that belongs to no account.
var callerTLSConfigs = sync.OnceValue(func() []*tls.Config {
	device := ledgertest.Key(ledgertest.Device)
	list := []*tls.Config{direct.ClientTLS(nil, device)}
	for n := range byte(stranger + 1) {
		list = append(list, direct.ClientTLS(&[32]byte{n + 1}, device))
	}
	return list
})

func (f *fixture) Hold(_ context.Context, _ market.ID, interrupt func()) (Held, func(), error) {
	f.channelSemaphore <- struct{}{}
	f.interrupt = interrupt
	return Held{Largest: market.Promise{Cum: f.totalCharged.Load()}}, func() { <-f.channelSemaphore }, nil
}

func (f *fixture) Charge(p market.Promise) error {
	err := f.onCharge()
	if err == nil {
		f.totalCharged.Store(p.Cum)
	}
	return err
}

type option = func(*http.Request)

func withHeader(name, value string) option {
	return func(r *http.Request) { r.Header.Set(name, value) }
}

func withIdempotencyKey(value string) option { return withHeader(direct.KeyHeader, value) }

func withPromiseBy(signer byte, cum uint64) option {
	return func(r *http.Request) {
		p := market.SignPromise(auth.RealApp(), [32]byte{signer}, ledgertest.Chain, market.ID(ledgertest.ChannelID), cum)
		r.Header.Set(direct.PromiseHeader, direct.FormatPromise(p))
		r.Header.Set(direct.PriceHeader, "2")
	}
}

func withPromise(cum uint64) option { return withPromiseBy(buyer, cum) }

func withBody(body io.Reader, size int64) option {
	return func(r *http.Request) { r.Body, r.ContentLength = io.NopCloser(body), size }
}

func (f *fixture) send(caller byte, line string, options ...option) (*http.Response, error) {
	method, target, _ := strings.Cut(line, " ")
	r, _ := http.NewRequestWithContext(f.Context(), method, "https://device.invalid"+target, nil)
	direct.SetBodyOnce(r, nil)
	for _, o := range options {
		o(r)
	}
	return f.transports[caller].RoundTrip(r)
}

// call returns the status and the beginning of the body, or "broken".
func (f *fixture) call(caller byte, line string, options ...option) string {
	response, err := f.send(caller, line, options...)
	if err != nil {
		return "broken: " + err.Error()
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return "broken: " + err.Error()
	}
	return fmt.Sprintf("%d %.999s", response.StatusCode, body)
}

func (f *fixture) expect(pattern string, caller byte, line string, options ...option) {
	f.Helper()
	require.Regexp(f, "^"+pattern, f.call(caller, line, options...))
}

// beginCall starts a call in the background, and returns once the call blocks. The channel delivers its result.
func (f *fixture) beginCall(caller byte, line string, options ...option) <-chan string {
	result := make(chan string, 1)
	go func() { result <- f.call(caller, line, options...) }()
	time.Sleep(time.Second)
	synctest.Wait()
	return result
}

func (f *fixture) requireCounts(executed, total uint64) {
	f.Helper()
	synctest.Wait()
	require.Equal(f, []uint64{executed, total}, []uint64{f.executedCalls.Load(), f.totalCharged.Load()},
		"executed, total")
}

func slowHandler(d time.Duration) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		time.Sleep(d)
		fmt.Fprint(w, "sunny")
	}
}
