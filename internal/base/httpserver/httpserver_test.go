// SPDX-License-Identifier: Apache-2.0

package httpserver

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// pipeListener is a listener whose connections work in virtual time.
type pipeListener chan net.Conn

func (p pipeListener) Addr() net.Addr { return new(net.TCPAddr) }
func (p pipeListener) Close() error   { close(p); return nil }
func (p pipeListener) Accept() (net.Conn, error) {
	if c, ok := <-p; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

func TestServerClosesSlowRequestsButNotStreams(t *testing.T) {
	for request, want := range map[string]string{
		"GET / HTTP/1.1\r\n": "",
		"GET / HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\n":          "",
		"GET / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n": "",
		"GET /stream HTTP/1.1\r\nHost: a\r\n\r\n":                         "after an hour",
	} {
		synctest.Test(t, func(t *testing.T) {
			mux := http.NewServeMux()
			mux.HandleFunc("/stream", func(w http.ResponseWriter, r *http.Request) {
				w.(http.Flusher).Flush()
				select {
				case <-time.After(time.Hour):
					fmt.Fprint(w, "after an hour")
				case <-r.Context().Done():
				}
			})
			s, ln := New(mux), make(pipeListener)
			defer s.Close()
			go func() { _ = s.Serve(ln) }()
			client, server := net.Pipe()
			ln <- server
			require.NoError(t, client.SetDeadline(time.Now().Add(2*time.Hour)))
			fmt.Fprint(client, request)
			response, err := io.ReadAll(client)
			require.NoError(t, err, request)
			require.Contains(t, string(response), want)
		})
	}
}
