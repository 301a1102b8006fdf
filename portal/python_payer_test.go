// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/python"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/payer"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

// pythonShop is a test fixture with a device that charges 2 tokens per call. The Go and Python payers share one buyer's
// key.
type pythonShop struct {
	*testMarket
	portalProcess   *testPortal
	device, keyFile string
	transport       *payer.Transport
	servedCalls     atomic.Uint64 // calls that must be charged
}

func (s *pythonShop) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	switch r.URL.Path {
	case "/free":
	case "/missing":
		w.WriteHeader(http.StatusNotFound)
	case "/truncated":
		w.Header().Set("Content-Length", "200000")
		body = make([]byte, 100_000)
	case "/large":
		body = make([]byte, 4<<20)
		fallthrough
	default:
		s.servedCalls.Add(1)
	}
	_, _ = w.Write(body)
}

func newPythonShop(t *testing.T) *pythonShop {
	w := newTestMarket(t, func(f *founding.File) { f.Params = founding.Params{"minimum_fee": 1} })
	s := &pythonShop{testMarket: w, portalProcess: w.startPortal(0), keyFile: filepath.Join(t.TempDir(), "bob.key")}
	upstream := httptest.NewServer(s)
	t.Cleanup(upstream.Close)
	d := Device{
		Portal: s.portalProcess.url, Key: [32]byte{1}, Maker: new([32]byte(w.seeds["maker"])),
		Owner:    new([32]byte(w.seeds["alice"])),
		Upstream: upstream.URL, Routes: "/=2,/free=free,/valve=owner,/expensive=11", Listen: "127.0.0.1:0",
		Promises: filepath.Join(t.TempDir(), "p"), ReadingPrice: 2,
	}
	_, err := (&Opening{Portal: d.Portal, Registrar: w.seeds["registrar"], Key: d.Key, Tokens: 10}).Open(t.Context())
	require.NoError(t, err)
	id, done := (&Hardware{Key: d.Key}).ID(), make(chan error)
	go func() { done <- d.Run(t.Context()) }()
	t.Cleanup(func() { t.Log("device:", <-done) })
	s.device = fmt.Sprintf("%x", id)
	testenv.Eventually(t, "the device connects to the portal", func() bool {
		return client.New(d.Portal).Get(t.Context(), "/v1/devices/"+s.device+"/offer", new(any)) == nil
	})
	require.NoError(t, w.seeds["bob"].Write(s.keyFile))
	s.transport, err = payer.Open(d.Portal, s.keyFile)
	require.NoError(t, err)
	t.Cleanup(s.transport.CloseIdleConnections)
	require.NoError(t, s.transport.SetLimits(t.Context(), payer.Limits{PerCall: 10, PerDay: 500, Deposit: 20}))
	return s
}

func (s *pythonShop) buyInGo() {
	response, err := (&http.Client{Transport: s.transport}).Get("edgebft://" + s.device + "/echo")
	if assert.NoError(s.t, err) {
		defer response.Body.Close()
		assert.Equal(s.t, "2", response.Header.Get(payer.PriceHeader))
	}
	s.transport.CloseIdleConnections() // waits for a refill
}

// requireCharged checks that the upstream served, and the payer paid for, exactly the given number of calls.
func (s *pythonShop) requireCharged(calls uint64) {
	s.t.Helper()
	amounts := make(map[string]uint64)
	require.NoError(s.t, s.transport.Payments(time.Time{}, func(p payer.Payment) {
		require.False(s.t, p.Unconfirmed)
		amounts[p.Route] += p.Amount
	}))
	require.Equal(s.t, calls, s.servedCalls.Load())
	require.Equal(s.t, map[string]uint64{"/": 2 * calls, "fee": amounts["fee"]}, amounts)
}

// startHTTPSProxy returns the URL of a reverse proxy for the portal, and the file with its certificate.
func (s *pythonShop) startHTTPSProxy() (address, certificate string) {
	target, err := url.Parse(s.portalProcess.url)
	require.NoError(s.t, err)
	proxy := httptest.NewTLSServer(httputil.NewSingleHostReverseProxy(target))
	s.t.Cleanup(proxy.Close)
	certificate = filepath.Join(s.t.TempDir(), "portal.pem")
	block := &pem.Block{Type: "CERTIFICATE", Bytes: proxy.Certificate().Raw}
	require.NoError(s.t, os.WriteFile(certificate, pem.EncodeToMemory(block), 0o600))
	return proxy.URL, certificate
}

func (s *pythonShop) exampleFromManual() string {
	page, err := os.ReadFile("../docs/marketplace/paid-calls.md")
	require.NoError(s.t, err)
	return strings.NewReplacer("http://127.0.0.1:8080", s.portalProcess.url, "shop/keys/bob.key", s.keyFile, "DEVICE", s.device).
		Replace(regexp.MustCompile("(?s)```python\n(.*?)```").FindStringSubmatch(string(page))[1])
}

func TestPayerInPython(t *testing.T) {
	testenv.Needs(t, "Python with cryptography")
	skipIfShort(t)
	s := newPythonShop(t)
	secure, certificate := s.startHTTPSProxy()
	run := func(script string, args ...string) string {
		const prelude = "import os, runpy, sys; sys.path.insert(0, '../python'); os.environ['SSL_CERT_FILE'] = %q\n%s"
		return strings.TrimSpace(python.Run(t, []string{"cryptography"}, fmt.Sprintf(prelude, certificate, script), args...))
	}
	step := func(name, portal string) string {
		return run("runpy.run_path('testdata/payer_cases.py')", name, portal, s.keyFile, s.device)
	}
	printed := fmt.Sprint("200 b'' 2 ", s.wallet("maker").Account, " ", s.wallet("alice").Account)
	require.Equal(t, printed, run(s.exampleFromManual()))
	step("proxy", s.portalProcess.url)
	step("refusals", s.portalProcess.url)
	s.requireCharged(5)
	step("recovery", s.portalProcess.url)
	step("retries", s.portalProcess.url)
	s.buyInGo()
	s.requireCharged(9)

	require.Regexp(t, `^127\.0\.0\.1:\d+$`, step("streams", s.portalProcess.url))
	require.Equal(t, secure, step("tunnel", secure))
	s.buyInGo()
	s.requireCharged(16)

	var concurrent sync.WaitGroup
	defer concurrent.Wait()
	concurrent.Go(func() {
		assert.Eventually(t, func() bool { return s.servedCalls.Load() > 16 }, waitTimeout, time.Millisecond)
		for range 10 {
			s.buyInGo()
		}
	})
	step("threads", s.portalProcess.url)
	concurrent.Wait()
	s.requireCharged(41)

	channels := fmt.Sprintf("/v1/accounts/%d/channels", s.wallet("bob").Account)
	items := s.portalProcess.get(channels)["items"].([]any)
	require.Len(t, items, 1, "all calls used one channel")
	step("replacement", s.portalProcess.url)
	require.EqualValues(t, 2*42, s.portalProcess.getNumber(fmt.Sprint("/v1/channels/", items[0].(map[string]any)["channel"]), "paid"))
	s.buyInGo()

	s.portalProcess.Kill()
	require.Equal(t, printed, run(s.exampleFromManual()))
	s.requireCharged(46)
}

func TestPayerFilesAndRepliesInPython(t *testing.T) {
	testenv.Needs(t, "Python with cryptography")
	skipIfShort(t)
	python.Run(t, []string{"cryptography"},
		"import runpy, sys; sys.path.insert(0, '../python'); runpy.run_path('testdata/payer_offline_cases.py')")
}
