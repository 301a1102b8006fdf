// SPDX-License-Identifier: Apache-2.0

package paywall

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/internal/direct"
)

func TestStatusDecidesTheCharge(t *testing.T) {
	run(t, "all", func(f *fixture) {
		for status, price := range map[int]uint64{200: 2, 204: 2, 302: 2, 304: 2, 301: 0, 307: 0, 308: 0, 400: 0, 500: 0} {
			f.upstream = func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }
			executed, total := f.executed.Load(), f.total.Load()
			f.expect(fmt.Sprint(status), buyer, "GET /paid", pay(total+2))
			f.counts(executed+1, total+price)
		}
	})
}

// sized sends a body, and announces a length unless it is empty.
func sized(size int, length string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		if length != "" {
			w.Header().Set("Content-Length", length)
		}
		_, _ = w.Write(make([]byte, size))
	}
}

func TestRetryExecutesAndChargesAtMostOnce(t *testing.T) {
	for name, c := range map[string]struct {
		upstream     http.HandlerFunc
		first, retry string
		total        uint64
	}{
		"slow":             {slow(59 * time.Second), "200 sunny", "200 sunny", 2},
		"too slow":         {slow(61 * time.Second), "504", "504", 0},
		"64 KiB":           {sized(65536, "65536"), "200", "200", 2},
		"64 KiB in chunks": {sized(65536, ""), "200", "200", 2},
		"larger":           {sized(65537, "65537"), "200", "410", 2},
		"truncated":        {sized(5, "6"), "504", "504", 0},
		"truncated stream": {sized(99999, "100000"), "broken", "504", 0},
		"no response":      {func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, "504", "504", 0},
	} {
		for _, line := range []string{"GET /paid", "POST /paid"} {
			run(t, name, func(f *fixture) {
				f.expect("200", buyer, "GET /free") // net/http resends only on a reused connection
				f.upstream = c.upstream
				options := []option{pay(2), key("a"), header("X-Idempotency-Key", "a")}
				first, duplicate := f.begin(buyer, line, options...), f.begin(buyer, line, options...)
				require.Regexp(f, "^"+c.first, <-first)
				require.Regexp(f, "^"+c.retry, <-duplicate)
				f.stop()
				f.start(f.server.Config)
				f.expect(c.retry, buyer, line, pay(4), key("a"))
				f.expect("422 .*key_reused", buyer, line+"?other", pay(4), key("a"))
				f.expect("402", stranger, line, key("a"))
				f.counts(2, c.total)
			})
		}
	}
}

func TestRetryAfterAFailureOfTheDevice(t *testing.T) {
	for step, want := range map[string]string{"execute": "504", "charge": "200 sunny"} {
		run(t, "crash during "+step, func(f *fixture) {
			c := f.server.Config
			c.Dir = f.TempDir()
			crash := func() error { return os.CopyFS(c.Dir, os.DirFS(f.server.Dir)) }
			if step == "charge" {
				f.onCharge = crash
			} else {
				f.upstream = func(http.ResponseWriter, *http.Request) { _ = crash() }
			}
			f.expect("200", buyer, "GET /paid", pay(2), key("a"))
			f.total.Store(0)
			f.start(c)
			f.expect(want, buyer, "GET /paid", pay(2), key("a"))
			f.counts(1, 0)
		})
	}
	run(t, "power cut", func(f *fixture) {
		time.Sleep(20 * time.Second)
		f.expect("504", buyer, "GET /paid", pay(10), key("a"), header(direct.RetryHeader, "21000"))
		f.expect("200", buyer, "GET /paid", pay(10), key("b"), header(direct.RetryHeader, "200"))
		f.counts(1, 10)
	})
	run(t, "full disk", func(f *fixture) {
		f.onCharge = func() error { return io.ErrShortWrite }
		f.expect("504", buyer, "GET /paid", pay(2), key("a"))
		f.expect("504", buyer, "GET /paid", pay(2), key("a"))
		f.upstream = sized(99999, "99999")
		f.expect("broken", buyer, "GET /paid", pay(2))
	})
	run(t, "upstream down", func(f *fixture) {
		transport := f.server.Upstream.transport
		dial := transport.DialContext
		transport.DialContext = func(context.Context, string, string) (net.Conn, error) {
			return nil, &net.OpError{Op: "dial", Err: io.EOF}
		}
		f.expect("502", buyer, "GET /paid", pay(2), key("a"))
		transport.DialContext = dial
		f.expect("200", buyer, "GET /paid", pay(2), key("a"))
		f.counts(1, 2)
	})
}

func TestPayerCannotAvoidTheCharge(t *testing.T) {
	run(t, "leaves before the response", func(f *fixture) {
		f.upstream = slow(10 * time.Second)
		ctx, cancel := context.WithTimeout(f.Context(), time.Second)
		defer cancel()
		f.expect("broken", buyer, "POST /paid", pay(2), key("a"), func(r *http.Request) { *r = *r.WithContext(ctx) })
		f.expect("402 .*stale", buyer, "POST /paid", pay(2), key("b"))
		f.expect("200", buyer, "GET /free", key("c"))
		f.expect("200 sunny", buyer, "POST /paid", key("a"))
		f.counts(2, 2)
	})
	for name, end := range map[string]func(*fixture, io.ReadCloser){
		"leaves a stream": func(_ *fixture, body io.ReadCloser) { _ = body.Close() },
		"stops reading":   func(*fixture, io.ReadCloser) {},
		"settles": func(f *fixture, body io.ReadCloser) {
			f.interrupt()
			_, err := io.CopyN(io.Discard, body, 10)
			require.ErrorIs(f, err, io.ErrUnexpectedEOF)
		},
	} {
		run(t, name, func(f *fixture) {
			f.upstream = func(w http.ResponseWriter, r *http.Request) {
				for ; r.Context().Err() == nil; time.Sleep(10 * time.Second) {
					fmt.Fprint(w, "x")
					_ = http.NewResponseController(w).Flush()
				}
			}
			response, err := f.send(buyer, "POST /paid", pay(2), upload(strings.NewReader("x"), 1))
			require.NoError(f, err)
			defer response.Body.Close()
			_, err = io.CopyN(io.Discard, response.Body, 30)
			require.NoError(f, err, "a stream outlasts all timeouts")
			end(f, response.Body)
			time.Sleep(time.Minute)
			f.counts(1, 2)
		})
	}
}
