// SPDX-License-Identifier: Apache-2.0

package payer

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/internal/direct"
	"github.com/edgebft/edgebft/portal/internal/spending"
)

// scriptedPayer returns a payer with a funded channel, and a request to a device whose connections "serve" handles in
// memory. The payer has no portal.
func scriptedPayer(t *testing.T, serve func(net.Conn)) (*Transport, *http.Request) {
	payer, id := New("unreachable://portal", [32]byte{buyer}, t.TempDir()), direct.ID{1}
	t.Cleanup(payer.CloseIdleConnections)
	d, link := payer.deviceFor(id), direct.NewLink(nil, direct.Peer{Device: id}, nil)
	link.DialTLSContext = func(context.Context, string, string) (net.Conn, error) {
		near, far := net.Pipe()
		t.Cleanup(func() { _ = far.Close() })
		go serve(far)
		return near, nil
	}
	d.link.Store(link)
	d.recordCheckedAt.Store(new(time.Now().Add(time.Hour)))
	require.NoError(t, d.channel.lock(t.Context()))
	defer d.channel.unlock()
	d.channel.Value = spending.Seller{Channel: direct.ID{2}, Chain: 7, Deposit: 1000}
	require.NoError(t, d.channel.Save())
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, fmt.Sprintf("edgebft://%x/forecast", id), nil)
	require.NoError(t, err)
	return payer, r
}

func readRequest(c net.Conn) *http.Request {
	r, err := http.ReadRequest(bufio.NewReader(c))
	if err != nil {
		return nil
	}
	_, _ = io.Copy(io.Discard, r.Body)
	return r
}

const (
	okHead      = "HTTP/1.1 200 OK\r\nConnection: close\r\n"
	refusalHead = "HTTP/1.1 402 Payment Required\r\nConnection: close\r\nEdgebft-Refusal: payment_required\r\n"
)

func TestEndlessRepliesAreBounded(t *testing.T) {
	for name, c := range map[string]struct {
		head, repeated string
		pause          time.Duration
		want           string
	}{
		"refusal":              {refusalHead + "\r\n", strings.Repeat(" ", 4096), 0, "exceeds the limit"},
		"refusal with a price": {refusalHead + "Edgebft-Price: 1\r\n\r\n", strings.Repeat(" ", 4096), 0, "exceeds the limit"},
		"slow body":            {okHead + "Content-Length: 60000\r\n\r\n", " ", time.Second, "did not respond within"},
		"slow header":          {okHead + "A: ", "a", time.Second, "outcome is unknown"},
		"routes": {
			refusalHead + "\r\n" + `{"terms":{"routes":[` + strings.Repeat("{},", maxRoutes) + "{}]}}", "", 0, "64 routes",
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				payer, r := scriptedPayer(t, func(conn net.Conn) {
					defer conn.Close()
					readRequest(conn)
					_, err := io.WriteString(conn, c.head)
					for err == nil && c.repeated != "" {
						time.Sleep(c.pause)
						_, err = io.WriteString(conn, c.repeated)
					}
				})
				require.Contains(t, outcome(payer, r), c.want)
				time.Sleep(c.pause) // lets the device's last write fail
			})
		})
	}
}

func TestProtocolSwitchEndsTheCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		payer, r := scriptedPayer(t, func(conn net.Conn) {
			readRequest(conn)
			_, _ = io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: x\r\n\r\n")
		})
		require.Contains(t, outcome(payer, r), "101 for 0")
		require.ErrorContains(t, payer.deviceFor(direct.ID{1}).fetchTerms(t.Context()), "101 Switching Protocols")
	})
}

func TestUploadThatTheDeviceNeverReadsEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		payer, r := scriptedPayer(t, func(net.Conn) {})
		require.Contains(t, outcome(payer, r), "did not respond within")
	})
}

func TestCallCancelledBeforeItConnectsHasAKnownOutcome(t *testing.T) {
	payer, r := scriptedPayer(t, nil)
	ctx, cancel := context.WithCancel(t.Context())
	payer.deviceFor(direct.ID{1}).link.Load().DialTLSContext = func(context.Context, string, string) (net.Conn, error) {
		cancel()
		<-t.Context().Done()
		return nil, direct.ErrUnreachable
	}
	_, err := payer.RoundTrip(r.WithContext(ctx))
	require.EqualError(t, err, context.Canceled.Error())
}

func TestLargeBodyIsSentOnce(t *testing.T) {
	var uploads atomic.Int64
	payer, r := scriptedPayer(t, func(conn net.Conn) {
		defer conn.Close()
		const terms = `{"routes":[{"path":"/","price":"2"}]}`
		request := readRequest(conn)
		if request.ContentLength > 0 {
			uploads.Add(1)
		}
		switch {
		case strings.HasPrefix(request.URL.Path, direct.ReservedPath):
			fmt.Fprint(conn, okHead, "\r\n", terms)
		case request.Header.Get(direct.PromiseHeader) == "":
			fmt.Fprint(conn, refusalHead, "\r\n", `{"terms":`, terms, "}")
		default:
			fmt.Fprint(conn, okHead, "Edgebft-Price: 2\r\n\r\n")
		}
	})
	r.Body = io.NopCloser(strings.NewReader(strings.Repeat("a", maxProbeBytes+1)))
	require.Contains(t, outcome(payer, r), paidCallOutcome)
	require.EqualValues(t, 1, uploads.Load())
}

// FuzzReplies gives the bytes of a device's responses to unpaid calls, to paid calls and to requests for the balance.
func FuzzReplies(f *testing.F) {
	demand, balance := refusalHead+"\r\n"+`{"terms":{"routes":[{"path":"/","price":"4"}]}}`, okHead+"\r\n{}"
	f.Add(demand, okHead+"Edgebft-Price: 4\r\nContent-Length: 2\r\n\r\nok", balance)
	f.Add(demand, okHead+"Edgebft-Price: 4\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n", balance)
	f.Add(demand, "HTTP/1.1 307 Moved\r\nConnection: close\r\nLocation: /a\r\nEdgebft-Price: 1\r\n\r\n", balance)
	f.Add(demand, strings.Replace(demand, `"4"`, `"18446744073709551615"`, 1), okHead+"\r\n"+`{"closed":true}`)
	f.Add(demand, demand, okHead+"\r\n"+`{"promise":"`+strings.Repeat("01", 88)+`"}`)
	f.Fuzz(func(t *testing.T, unpaid, paid, balance string) {
		synctest.Test(t, func(t *testing.T) {
			var largest atomic.Uint64
			payer, r := scriptedPayer(t, func(conn net.Conn) {
				defer conn.Close()
				request, reply := readRequest(conn), unpaid
				if request == nil {
					return
				}
				if p, err := direct.ParsePromise(request.Header.Get(direct.PromiseHeader)); err == nil {
					largest.Store(max(largest.Load(), p.Cum))
					reply = paid
				} else if strings.HasPrefix(request.URL.Path, direct.ChannelsPath) {
					reply = balance
				}
				_, _ = io.WriteString(conn, reply)
			})
			outcome(payer, r)
			limits, used, err := payer.Limits(t.Context())
			require.NoError(t, err)
			require.LessOrEqual(t, largest.Load(), used)
			require.LessOrEqual(t, used, limits.PerCall)
		})
	})
}
