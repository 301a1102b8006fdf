// SPDX-License-Identifier: Apache-2.0

package api

import (
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/workloads/market"
)

func TestLimits(t *testing.T) {
	now := time.Unix(1e9, 0)
	b := newFixture(t, func(o *Options) {
		o.Reads, o.Writes, o.Streams = 100, 20, 4
		o.Now = func() time.Time { return now }
	})
	from := func(address string) int {
		r := httptest.NewRequest("GET", "/v1/status", nil)
		r.RemoteAddr = address
		w := httptest.NewRecorder()
		b.ServeHTTP(w, r)
		if w.Code == http.StatusTooManyRequests {
			require.Equal(t, "1", w.Header().Get("Retry-After"))
			require.Equal(t, "application/problem+json", w.Header().Get("Content-Type"))
		}
		return w.Code
	}
	for range 100 {
		require.Equal(t, 200, from("10.0.0.1:1"))
	}
	require.Equal(t, 429, from("10.0.0.1:2"), "another port is the same client")
	require.Equal(t, 200, from("10.0.0.2:1"))
	for i := range 100 {
		require.Equal(t, 200, from(fmt.Sprintf("[2001:db8::%x]:1", i)))
	}
	require.Equal(t, 429, from("[2001:db8::ffff]:1"), "a /64 prefix is one client")
	require.Equal(t, 200, from("[2001:db8:0:1::1]:1"))
	now = now.Add(10 * time.Millisecond)
	require.Equal(t, 200, from("10.0.0.1:1"))
	require.Equal(t, 429, from("10.0.0.1:1"))

	now = now.Add(time.Second)
	forged := b.wallet(buyer)
	forged.Seed = seedOf(maker)
	for range 30 {
		op, err := forged.Tx(&market.Transfer{To: maker, Amount: 1})
		require.NoError(t, err)
		require.Equal(t, 104.0, b.requireStatus(403, "POST", "/v1/transactions", string(op))["code"])
	}
	for range 20 {
		b.send(b.signedTx(buyer, &market.Transfer{To: owner, Amount: 1}))
	}
	op := string(b.signedTx(buyer, &market.Transfer{To: owner, Amount: 1}))
	w, m := b.do("POST", "/v1/transactions", op)
	require.Equal(t, 429, w.Code)
	require.Equal(t, false, m["nonceUsed"])
	b.send(b.signedTx(maker, &market.Transfer{To: owner, Amount: 1}))
	now = now.Add(time.Second)
	b.send([]byte(op))
}

func TestLimitsAreBounded(t *testing.T) {
	l, now := newRateLimits[int](1), time.Unix(0, 0)
	for i := range 5 * limitersPerGeneration {
		require.Zero(t, l.take(i, now))
		if i > 0 {
			require.NotZero(t, l.take(i-1, now), "a recent client is not evicted")
		}
	}
	require.LessOrEqual(t, len(l.currentGeneration)+len(l.previousGeneration), 2*limitersPerGeneration)
}

func TestBodiesAreBounded(t *testing.T) {
	b := newFixture(t, func(o *Options) { o.Things = t.TempDir() })
	for _, to := range []string{"POST /v1/transactions", "POST /v1/preview", "POST /v1/encode", "POST /v1/drafts", "PUT /v1/things/" + strings.Repeat("0", 64)} {
		method, path, _ := strings.Cut(to, " ")
		m := b.requireStatus(http.StatusRequestEntityTooLarge, method, path, strings.Repeat("x", 64<<10+1))
		require.Contains(t, m["detail"], "65536")
	}
}

// A request whose body arrives too slowly times out.
func TestSlowClient(t *testing.T) {
	b := newFixture(t, func(o *Options) { o.Slow = time.Millisecond })
	s := httptest.NewServer(b)
	defer s.Close()
	body, closeBody := newPipe()
	defer closeBody()
	r, err := http.NewRequest("POST", s.URL+"/v1/preview", body)
	require.NoError(t, err)
	res, err := http.DefaultClient.Do(r)
	require.NoError(t, err)
	defer func() { _ = res.Body.Close() }()
	require.Equal(t, http.StatusRequestTimeout, res.StatusCode)
}

func TestCORSHeaders(t *testing.T) {
	b := newFixture(t)
	w, _ := b.do("OPTIONS", "/v1/transactions", "", "Origin", "https://shop.example", "Access-Control-Request-Method", "POST")
	require.Equal(t, http.StatusNoContent, w.Code)
	require.Equal(t, "*", w.Header().Get("Access-Control-Allow-Origin"))
	require.Contains(t, w.Header().Get("Access-Control-Allow-Headers"), "Prefer")
	w, _ = b.do("GET", "/v1/status", "")
	require.Equal(t, "*", w.Header().Get("Access-Control-Allow-Origin"))
	require.Empty(t, w.Header().Get("Access-Control-Allow-Credentials"))
	require.Equal(t, "nosniff", w.Header().Get("X-Content-Type-Options"))
}

func TestUnknownRouteOrMethod(t *testing.T) {
	b := newFixture(t)
	require.Contains(t, b.requireStatus(404, "GET", "/v1/device", "")["detail"], "/openapi.json")
	b.requireStatus(404, "GET", "/docs", "")
	w, m := b.do("DELETE", "/v1/transactions", "")
	require.Equal(t, http.StatusMethodNotAllowed, w.Code)
	require.Equal(t, "POST", w.Header().Get("Allow"))
	require.Equal(t, "/v1/transactions does not allow DELETE, only POST", m["detail"])
	require.Equal(t, "about:blank", m["type"])
	w, _ = b.do("HEAD", "/v1/status", "")
	require.Equal(t, 200, w.Code)
}

func TestStatus(t *testing.T) {
	start := time.Unix(1e9, 0)
	b := newFixture(t, func(o *Options) {
		o.Genesis = market.Hash{0xAB}
		o.Now = func() time.Time { return start.Add(5 * time.Second) }
		o.Origin = func() time.Time { return start }
		o.Certified = func() time.Time { return start.Add(3 * time.Second) }
		o.Validators = func() (up, all int) { return 3, 4 }
	})
	b.tickTo(1000)
	require.Equal(t, map[string]any{
		"chain": 7.0, "genesis": "ab" + strings.Repeat("0", 62), "applied": "1", "position": "1", "time": "1000", "origin": "2001-09-09T01:46:40Z",
		"behind": "4000", "certificateAge": "2000", "validators": map[string]any{"up": 3.0, "all": 4.0},
	}, b.get("/v1/status"))
}

func TestThings(t *testing.T) {
	b := newFixture(t, func(o *Options) { o.Things = t.TempDir() })
	text := `{"@context":"https://www.w3.org/2022/wot/td/v1.1","id":"urn:edgebft:7:00112233445566778899aabbccddeeff","title":"<b>Plug</b>",
"securityDefinitions":{"free":{"scheme":"nosec"}},"security":"free"}`
	path := fmt.Sprintf("/v1/things/%x", sha256.Sum256([]byte(text)))
	b.requireStatus(404, "GET", path, "")
	require.Equal(t, "00112233445566778899aabbccddeeff", b.requireStatus(200, "PUT", path, text)["device"])
	w, _ := b.do("GET", path, "")
	require.Equal(t, text, w.Body.String(), "byte for byte")
	require.Equal(t, tdMediaType, w.Header().Get("Content-Type"))
	require.Contains(t, b.requireStatus(422, "PUT", path, text+"\n")["detail"], "The SHA-256"[4:])
	other := strings.Replace(text, `"security":"free"`, `"security":"gold"`, 1)
	path = fmt.Sprintf("/v1/things/%x", sha256.Sum256([]byte(other)))
	require.Contains(t, b.requireStatus(422, "PUT", path, other)["detail"], `"gold" is used`)
	b.requireStatus(404, "GET", path, "")
}

// newPipe returns a body that does not end until closeBody is called.
func newPipe() (body io.Reader, closeBody func()) {
	r, w := io.Pipe()
	go func() { _, _ = io.WriteString(w, "begun") }()
	return r, func() { _ = w.Close() }
}
