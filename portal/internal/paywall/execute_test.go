// SPDX-License-Identifier: Apache-2.0

package paywall

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/internal/direct"
)

func TestStatusDecidesTheCharge(t *testing.T) {
	runWithFixture(t, "all", func(f *fixture) {
		for status, price := range map[int]uint64{200: 2, 204: 2, 302: 2, 304: 2, 301: 0, 307: 0, 308: 0, 400: 0, 500: 0} {
			f.upstream = func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }
			executed, total := f.executedCalls.Load(), f.totalCharged.Load()
			f.expect(fmt.Sprint(status), buyer, "GET /paid", withPromise(total+2))
			f.requireCounts(executed+1, total+price)
		}
	})
}

func TestUnpaidCallsContinueOnAFullDisk(t *testing.T) {
	runWithFixture(t, "all", func(f *fixture) {
		f.server.journals.dir = filepath.Join(f.server.Dir, "missing") // makes every write fail
		time.Sleep(time.Minute)
		f.expect("200 sunny", owner, "POST /valve", withIdempotencyKey("a"))
		f.expect("410", owner, "POST /valve", withIdempotencyKey("a"))
		f.expect("200 sunny", buyer, "GET /free", withIdempotencyKey("a"))
		f.expect("503 .*cannot record", buyer, "GET /paid", withPromise(2), withIdempotencyKey("b"))
		f.requireCounts(2, 0)
		f.server.closeIdle()
		f.expect("504", owner, "POST /valve", withIdempotencyKey("a"), withHeader(direct.RetryHeader, "200"))
		require.NoError(f, os.Mkdir(f.server.journals.dir, 0o700))
		f.expect("200", buyer, "GET /paid", withPromise(2), withIdempotencyKey("b"))
	})
}

// sizedBodyHandler returns a handler that sends a body of the given size. The parameter length, unless it is empty, is
// announced as the body's length.
func sizedBodyHandler(size int, length string) http.HandlerFunc {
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
		"slow":             {slowHandler(59 * time.Second), "200 sunny", "200 sunny", 2},
		"too slow":         {slowHandler(61 * time.Second), "504 .*within 1m", "504", 0},
		"64 KiB":           {sizedBodyHandler(65536, "65536"), "200", "200", 2},
		"64 KiB in chunks": {sizedBodyHandler(65536, ""), "200", "200", 2},
		"larger":           {sizedBodyHandler(65537, "65537"), "200", "410", 2},
		"truncated":        {sizedBodyHandler(5, "6"), "504 .*incomplete", "504", 0},
		"truncated stream": {sizedBodyHandler(99999, "100000"), "broken", "504", 0},
		"no response":      {func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, "504", "504", 0},
	} {
		for _, line := range []string{"GET /paid", "POST /paid"} {
			runWithFixture(t, name, func(f *fixture) {
				f.expect("200", buyer, "GET /free") // net/http resends only on a reused connection
				f.upstream = c.upstream
				options := []option{withPromise(2), withIdempotencyKey("a"), withHeader("X-Idempotency-Key", "a")}
				first, duplicate := f.beginCall(buyer, line, options...), f.beginCall(buyer, line, options...)
				require.Regexp(f, "^"+c.first, <-first)
				require.Regexp(f, "^"+c.retry, <-duplicate)
				f.stop()
				f.start(f.server.Config)
				f.expect(c.retry, buyer, line, withPromise(4), withIdempotencyKey("a"))
				f.expect("422 .*key_reused", buyer, line+"?other", withPromise(4), withIdempotencyKey("a"))
				f.expect("402", stranger, line, withIdempotencyKey("a"))
				f.requireCounts(2, c.total)
			})
		}
	}
}

func TestRetryAfterAFailureOfTheDevice(t *testing.T) {
	for step, want := range map[string]string{"execute": "504", "charge": "200 sunny"} {
		runWithFixture(t, "crash during "+step, func(f *fixture) {
			c := f.server.Config
			c.Dir = f.TempDir()
			crash := func() error { return os.CopyFS(c.Dir, os.DirFS(f.server.Dir)) }
			if step == "charge" {
				f.onCharge = crash
			} else {
				f.upstream = func(http.ResponseWriter, *http.Request) { _ = crash() }
			}
			f.expect("200", buyer, "GET /paid", withPromise(2), withIdempotencyKey("a"))
			f.totalCharged.Store(0)
			f.start(c)
			f.expect(want, buyer, "GET /paid", withPromise(2), withIdempotencyKey("a"))
			f.requireCounts(1, 0)
		})
	}
	runWithFixture(t, "power cut", func(f *fixture) {
		time.Sleep(20 * time.Second)
		f.expect("504", buyer, "GET /paid", withPromise(10), withIdempotencyKey("a"),
			withHeader(direct.RetryHeader, "21000"))
		f.expect("200", buyer, "GET /paid", withPromise(10), withIdempotencyKey("b"), withHeader(direct.RetryHeader, "200"))
		f.requireCounts(1, 10)
	})
	runWithFixture(t, "full disk", func(f *fixture) {
		f.onCharge = func() error { return io.ErrShortWrite }
		f.expect("504", buyer, "GET /paid", withPromise(2), withIdempotencyKey("a"))
		f.expect("504", buyer, "GET /paid", withPromise(2), withIdempotencyKey("a"))
		f.upstream = sizedBodyHandler(99999, "99999")
		f.expect("broken", buyer, "GET /paid", withPromise(2))
	})
	runWithFixture(t, "upstream down", func(f *fixture) {
		transport := f.server.Upstream.transport
		dial := transport.DialContext
		transport.DialContext = func(context.Context, string, string) (net.Conn, error) {
			return nil, &net.OpError{Op: "dial", Err: io.EOF}
		}
		f.expect("502", buyer, "GET /paid", withPromise(2), withIdempotencyKey("a"))
		transport.DialContext = dial
		f.expect("200", buyer, "GET /paid", withPromise(2), withIdempotencyKey("a"))
		f.requireCounts(1, 2)
	})
}

func TestPayerCannotAvoidTheCharge(t *testing.T) {
	runWithFixture(t, "leaves before the response", func(f *fixture) {
		f.upstream = slowHandler(10 * time.Second)
		ctx, cancel := context.WithTimeout(f.Context(), time.Second)
		defer cancel()
		f.expect("broken", buyer, "POST /paid", withPromise(2), withIdempotencyKey("a"),
			func(r *http.Request) { *r = *r.WithContext(ctx) })
		f.expect("402 .*stale", buyer, "POST /paid", withPromise(2), withIdempotencyKey("b"))
		f.expect("200", buyer, "GET /free", withIdempotencyKey("c"))
		f.expect("200 sunny", buyer, "POST /paid", withIdempotencyKey("a"))
		f.requireCounts(2, 2)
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
		runWithFixture(t, name, func(f *fixture) {
			f.upstream = func(w http.ResponseWriter, r *http.Request) {
				for ; r.Context().Err() == nil; time.Sleep(10 * time.Second) {
					fmt.Fprint(w, "x")
					_ = http.NewResponseController(w).Flush()
				}
			}
			response, err := f.send(buyer, "POST /paid", withPromise(2), withBody(strings.NewReader("x"), 1))
			require.NoError(f, err)
			defer response.Body.Close()
			_, err = io.CopyN(io.Discard, response.Body, 30)
			require.NoError(f, err, "a stream outlasts all timeouts")
			end(f, response.Body)
			time.Sleep(time.Minute)
			f.requireCounts(1, 2)
		})
	}
}
