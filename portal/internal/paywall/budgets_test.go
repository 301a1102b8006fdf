// SPDX-License-Identifier: Apache-2.0

package paywall

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/internal/direct"
)

func withLargeBody() option {
	return withBody(bytes.NewReader(make([]byte, 2*smallBodyBytes)), 2*smallBodyBytes)
}

// beginStalledUpload sends the beginning of a large body, and nothing more.
func (f *fixture) beginStalledUpload(caller byte, line string, size int64, options ...option) <-chan string {
	rest, w := io.Pipe()
	f.stalledBodies = append(f.stalledBodies, w)
	body := io.MultiReader(bytes.NewReader(make([]byte, 2*smallBodyBytes)), rest)
	return f.beginCall(caller, line, append(options, withBody(body, size))...)
}

// expectAtOnce is like expect, but the call must not wait for a budget.
func (f *fixture) expectAtOnce(pattern string, caller byte, line string, options ...option) {
	f.Helper()
	select {
	case result := <-f.beginCall(caller, line, options...):
		require.Regexp(f, "^"+pattern, result)
	default:
		f.Fatal("the call is blocked:", line)
	}
}

func TestOnePartyCannotBlockUploads(t *testing.T) {
	for name, c := range map[string]struct {
		caller  byte
		line    string
		promise uint64
	}{
		"anonymous":     {anonymous, "POST /free", 0},
		"free":          {buyer, "POST /free", 0},
		"promise of 0":  {buyer, "POST /paid", 0},
		"valid promise": {buyer, "POST /paid", 2},
	} {
		for _, size := range []int64{direct.MaxBody, -1} {
			runWithFixture(t, name, func(f *fixture) {
				for range 5 {
					f.beginStalledUpload(c.caller, c.line, size, withPromise(c.promise))
				}
				require.True(f, f.server.paidClass.bodyBytes.total.TryAcquire(3*direct.MaxBody))
				f.expectAtOnce("200", stranger, "POST /free", withLargeBody())
				f.expectAtOnce("200", owner, "POST /valve", withLargeBody())
				f.expectAtOnce("200", c.caller, "POST /free", withBody(strings.NewReader("small"), -1))
				if c.promise == 0 {
					f.expectAtOnce("200", buyer, "POST /paid", withPromise(2), withLargeBody())
				}
			})
		}
	}
}

func TestStalledUploadYieldsToWaitingParties(t *testing.T) {
	runWithFixture(t, "two parties", func(f *fixture) {
		f.beginStalledUpload(anonymous, "POST /free", direct.MaxBody)
		f.beginStalledUpload(stranger, "POST /free", -1)
		time.Sleep(bodyTimeout / 2)
		require.False(f, f.server.freeClass.bodyBytes.total.TryAcquire(1), "without waiters, slow uploads continue")
		f.expectAtOnce("402", buyer, "POST /paid", withLargeBody())
		f.expect("200", buyer, "POST /free", withLargeBody())
	})
	runWithFixture(t, "waiting for its own key", func(f *fixture) {
		f.upstream = slowHandler(50 * time.Second)
		f.beginCall(stranger, "GET /free", withIdempotencyKey("a"))
		f.upstream = slowHandler(0)
		require.True(f, f.server.freeClass.bodyBytes.total.TryAcquire(direct.MaxBody))
		waiting := f.beginCall(stranger, "POST /free", withIdempotencyKey("a"),
			withBody(bytes.NewReader(make([]byte, 2*smallBodyBytes)), -1))
		f.expect("200", buyer, "POST /free", withLargeBody())
		require.Regexp(f, "^503 .*stalled", <-waiting)
	})
}

func TestLargeCallIsReplayedWithAStalePromise(t *testing.T) {
	runWithFixture(t, "all", func(f *fixture) {
		for range 2 {
			f.expect("200 sunny", buyer, "POST /paid", withPromise(2), withIdempotencyKey("a"), withLargeBody())
		}
		f.expect("422", buyer, "POST /paid?other", withPromise(2), withIdempotencyKey("a"), withLargeBody())
		f.expect("402 .*stale", buyer, "POST /paid", withPromise(2), withIdempotencyKey("b"), withLargeBody())
		f.requireCounts(1, 2)
	})
}

func TestSlowReaderHoldsNoUploadMemory(t *testing.T) {
	runWithFixture(t, "all", func(f *fixture) {
		f.upstream = sizedBodyHandler(1<<20, "")
		response, err := f.send(stranger, "POST /free", withLargeBody())
		require.NoError(f, err)
		defer response.Body.Close()
		synctest.Wait()
		require.True(f, f.server.freeClass.bodyBytes.total.TryAcquire(2*direct.MaxBody))
	})
}

func TestAbandonedCallsCountAgainstTheirParty(t *testing.T) {
	runWithFixture(t, "all", func(f *fixture) {
		f.server.freeClass.calls = newBudget(2, 3)
		f.upstream = slowHandler(50 * time.Second)
		for range 4 {
			pipe, _ := f.pipes.dial(f.Context(), "", "")
			fmt.Fprint(tls.Client(pipe, callerTLSConfigs()[anonymous]), "GET /free HTTP/1.1\r\nHost: device\r\n\r\n")
			synctest.Wait()
			require.NoError(f, pipe.Close())
		}
		f.requireCounts(2, 0)
		f.upstream = slowHandler(0)
		f.expectAtOnce("200", stranger, "GET /free")
		f.expect("503 .*your other calls", anonymous, "GET /free")
	})
}

func TestIdleTunnelsCannotBlockCallers(t *testing.T) {
	runWithFixture(t, "all", func(f *fixture) {
		f.upstream = slowHandler(5 * time.Second)
		running := f.beginCall(buyer, "GET /paid", withPromise(2))
		for range 2 * maxDirectConnections {
			_, _ = f.pipes.dial(f.Context(), "", "")
		}
		f.expectAtOnce("200", anonymous, "GET "+direct.TermsPath)
		require.Equal(f, "200 sunny", <-running)
	})
}

func TestEvictedConnectionLeavesNoWaitingRequest(t *testing.T) {
	runWithFixture(t, "unread body", func(f *fixture) {
		var waiting context.Context
		f.server.HandleChannel(http.MethodPost, "/wait", func(r *http.Request, _ direct.ID, _ direct.Key) (any, error) {
			waiting = r.Context()
			time.Sleep(time.Minute)
			return nil, nil
		})
		f.beginStalledUpload(stranger, fmt.Sprintf("POST %s%x/wait", direct.ChannelsPath, direct.ID{}), direct.MaxBody)
		require.NoError(f, waiting.Err())
		require.NoError(f, waiting.Value(connectionKey{}).(*connection).Close())
		require.Error(f, waiting.Err())
	})
}

type hostConn struct {
	net.Conn
	host   byte
	closed bool
}

func (c *hostConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IP{127, 0, 0, c.host}} }

func (c *hostConn) Close() error {
	c.closed = true
	return nil
}

func TestLargestPartyLosesItsOldestConnection(t *testing.T) {
	// A digit is an anonymous connection from that host. A letter is a connection of that account.
	for arrivals, want := range map[string]string{
		"21111": "2_111", "21113": "2_113", "12345": "_2345", "aa123": "aa_23", "1baaa": "1b_aa", "a1111": "a_111",
		"2111111": "2___111",
	} {
		pipes := &Tunnels{connections: make(chan net.Conn, 1)}
		l := newFairListener(pipes)
		l.limit = 4
		var all []*hostConn
		for _, who := range []byte(arrivals) {
			raw := &hostConn{host: who}
			pipes.connections <- raw
			c, err := l.Accept()
			require.NoError(t, err)
			if who >= 'a' {
				c.(*connection).account.Store(uint64(who))
			}
			all = append(all, raw)
		}
		got := []byte(arrivals)
		for i, c := range all {
			if c.closed {
				got[i] = '_'
			}
		}
		require.Equal(t, want, string(got))
		require.Len(t, l.open, l.limit)
	}
}

func TestLargeHandshakeIsRefused(t *testing.T) {
	runWithFixture(t, "all", func(f *fixture) {
		config := callerTLSConfigs()[stranger].Clone()
		chain := config.Certificates[0]
		for size := 0; size < 2*maxBytesBeforeRequest; size += len(chain.Certificate[0]) {
			chain.Certificate = append(chain.Certificate, chain.Certificate[0])
		}
		config.Certificates = []tls.Certificate{chain}
		pipe, _ := f.pipes.dial(f.Context(), "", "")
		defer pipe.Close()
		require.Error(f, tls.Client(pipe, config).HandshakeContext(f.Context()))
		f.expect("200", stranger, "POST /free", withBody(bytes.NewReader(make([]byte, 1<<20)), 1<<20),
			withHeader("Padding", strings.Repeat("x", 15<<10)))
	})
}
