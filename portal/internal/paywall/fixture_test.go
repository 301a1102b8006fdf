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
	server          *Server
	stop            func()
	links           map[byte]*http.Transport
	upstream        http.HandlerFunc
	executed, total atomic.Uint64
	turn            chan struct{}
	interrupt       func()
	onCharge        func() error
}

func (t *Tunnels) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	near, far := net.Pipe()
	t.Add(ctx, far)
	return near, nil
}

func run(t *testing.T, name string, test func(*fixture)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			f := &fixture{T: t, Ledger: ledgertest.New(), turn: make(chan struct{}, 1), onCharge: func() error { return nil }}
			f.upstream = func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "sunny") }
			pipes, web := NewTunnels(), &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				f.executed.Add(1)
				_, _ = io.Copy(io.Discard, r.Body)
				f.upstream(w, r)
			})}
			go func() { _ = web.Serve(pipes) }()
			c := Config{Dir: t.TempDir(), Promises: f, Logger: slog.New(slog.DiscardHandler)}
			c.Upstream, _ = ParseUpstream("http://upstream.invalid/base/")
			c.Upstream.transport.DialContext = pipes.dial
			c.Terms.Routes, _ = direct.ParseRoutes("/paid=2,/free=free,POST /valve=owner")
			c.View = lastseen.New(f.Ledger, ledgertest.Key(ledgertest.Device), filepath.Join(c.Dir, "unsaved"), c.Logger)
			require.NoError(t, c.View.Start(t.Context(), ledgertest.DeviceID))
			f.start(c)
			defer time.Sleep(time.Hour) // ends the remaining goroutines
			defer web.Close()
			test(f)
		})
	})
}

func (f *fixture) start(c Config) {
	ctx, cancel := context.WithCancel(f.Context())
	server, pipes, done := New(ctx, c), NewTunnels(), make(chan error)
	go func() { done <- server.Serve([32]byte{ledgertest.Device}, pipes) }()
	f.server, f.links, f.stop = server, make(map[byte]*http.Transport), sync.OnceFunc(func() {
		cancel()
		require.NoError(f, <-done)
	})
	f.Cleanup(f.stop)
	for n, config := range callers() {
		f.links[byte(n)] = &http.Transport{DialContext: pipes.dial, TLSClientConfig: config, DisableCompression: true}
	}
}

// callers has the TLS configuration of each account, followed by a key without an account.
var callers = sync.OnceValue(func() []*tls.Config {
	device := ledgertest.Key(ledgertest.Device)
	list := []*tls.Config{direct.ClientTLS(nil, device)}
	for n := range byte(stranger + 1) {
		list = append(list, direct.ClientTLS(&[32]byte{n + 1}, device))
	}
	return list
})

func (f *fixture) Hold(_ context.Context, _ market.ID, interrupt func()) (Held, func(), error) {
	f.turn <- struct{}{}
	f.interrupt = interrupt
	return Held{Largest: market.Promise{Cum: f.total.Load()}}, func() { <-f.turn }, nil
}

func (f *fixture) Charge(p market.Promise) error {
	err := f.onCharge()
	if err == nil {
		f.total.Store(p.Cum)
	}
	return err
}

type option = func(*http.Request)

func header(name, value string) option { return func(r *http.Request) { r.Header.Set(name, value) } }

func key(value string) option { return header(direct.KeyHeader, value) }

func signed(signer byte, cum uint64) option {
	return func(r *http.Request) {
		p := market.SignPromise(auth.RealApp(), [32]byte{signer}, ledgertest.Chain, market.ID(ledgertest.ChannelID), cum)
		r.Header.Set(direct.PromiseHeader, direct.FormatPromise(p))
		r.Header.Set(direct.PriceHeader, "2")
	}
}

func pay(cum uint64) option { return signed(buyer, cum) }

func upload(body io.Reader, size int64) option {
	return func(r *http.Request) { r.Body, r.ContentLength = io.NopCloser(body), size }
}

func (f *fixture) send(caller byte, line string, options ...option) (*http.Response, error) {
	method, target, _ := strings.Cut(line, " ")
	r, _ := http.NewRequestWithContext(f.Context(), method, "https://device.invalid"+target, nil)
	direct.SetBodyOnce(r, nil)
	for _, o := range options {
		o(r)
	}
	return f.links[caller].RoundTrip(r)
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

// begin runs a call until it blocks.
func (f *fixture) begin(caller byte, line string, options ...option) <-chan string {
	result := make(chan string, 1)
	go func() { result <- f.call(caller, line, options...) }()
	time.Sleep(time.Second)
	synctest.Wait()
	return result
}

func (f *fixture) counts(executed, total uint64) {
	f.Helper()
	synctest.Wait()
	require.Equal(f, []uint64{executed, total}, []uint64{f.executed.Load(), f.total.Load()}, "executed, total")
}

func slow(d time.Duration) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		time.Sleep(d)
		fmt.Fprint(w, "sunny")
	}
}
