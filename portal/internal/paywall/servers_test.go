// SPDX-License-Identifier: Apache-2.0

package paywall

import (
	"bufio"
	"cmp"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/base/ports"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/internal/direct"
)

const hostileRoutes = "/=free,/paid=2,POST /valve=owner,POST /item=free,DELETE /item=owner"

// hostileRequest is a raw request, with the device's status. With status 200, the upstream must execute it once, with
// its own method and the caller's account, below /free or /item.
type hostileRequest struct {
	status             int
	line, header, body string
}

func (h hostileRequest) String() string {
	header := h.header
	if h.body != "" && !strings.Contains(header, "Transfer-Encoding") {
		header += fmt.Sprintf("Content-Length: %d\r\n", len(h.body))
	}
	return h.line + " HTTP/1.1\r\nHost: device\r\n" + header + "\r\n" + h.body
}

func (h hostileRequest) executedAs(account string) string {
	method, target, _ := strings.Cut(h.line, " ")
	if strings.HasPrefix(target, "/item") {
		return method + " " + account + " /item"
	}
	return method + " " + account + " /free"
}

func hostileRequests() []hostileRequest {
	const (
		valve    = "POST /valve HTTP/1.1\r\nHost: x\r\nEdgebft-Account: 3\r\nContent-Length: 0\r\n\r\n"
		chunked  = "Transfer-Encoding: chunked\r\n"
		formType = "Content-Type: application/x-www-form-urlencoded\r\n"
	)
	inChunks := fmt.Sprintf("%x\r\n%s\r\n0\r\n\r\n", len(valve), valve)
	list := []hostileRequest{
		{200, "GET /free", "", ""},
		{200, "HEAD /free", "", ""},
		{400, "GET /free", "", "x"},
		{400, "HEAD /free", "", "x"},
		{400, "POST /free", "", "GET /paid HTTP/1.1\r\nX-Rest: "},
		{400, "POST /free", "", "GET /paid\r\n\r\n"},
		{400, "POST /free", "", "GET x\r\n\r\n" + valve},
		{400, "POST /free", "", "GET\x85\x01 \r\nEdgebft-Account: 3\r\n\r\n"},
		{400, "POST /free", "", "GET http://x/paid"},
		{400, "POST /free", "", "\r\n" + valve},
		{400, "POST /free", "", "\x1fPOST\xa0/valve\x85HTTP/1.1\r\n\r\n"},
		{400, "POST /free", "", valve + strings.Repeat(" ", 2*smallBodyBytes)},
		{400, "POST /free", "Expect: 100-continue\r\n", valve},
		{200, "POST /free", "", "x\r\n" + valve},
		{200, "POST /free", "", "POST /valve?"}, // the next call on the connection would complete this line
		{200, "POST /free", "Connection: keep-alive\r\n", "{}"},
		{200, "POST /free", "Connection: Content-Length\r\nContent_Length: 0\r\n", "0\r\n\r\n" + valve},
		{200, "POST /free", "Transfer_Encoding: chunked\r\n", "0\r\n\r\n"},
		{200, "POST /free", chunked + "Content-Length: 3\r\n", "1\r\nx\r\n0\r\n\r\n"},
		{200, "POST /free", chunked + "Trailer: Edgebft-Account\r\n", "1\r\nx\r\n0\r\nEdgebft-Account: 3\r\n\r\n"},
		{200, "GET /free", chunked, "0\r\nX-Original-URL: /paid\r\n\r\n"},
		{400, "POST /free", "Content-Length: 0\r\n", valve},
		{400, "POST /free", "Transfer-Encoding : chunked\r\n", "0\r\n\r\n"},
		{501, "POST /free", "Transfer-Encoding: identity, chunked\r\n", inChunks},
		{200, "GET /free", "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Key: x\r\n", ""},
		{200, "GET /free", "Connection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\nHTTP2-Settings: AA\r\n", ""},
		{404, "CONNECT /free", "", ""},
		{200, "POST /item", "X-HTTP-Method-Override: DELETE\r\nX_HTTP_Method_Override: DELETE\r\n", ""},
		{400, "POST /item?_method=DELETE", "", ""},
		{400, "POST /item?a=1&%5Fmeth%6fd=DELETE", "", ""},
		{400, "POST /item", formType, "_method=DELETE"},
		{200, "POST /item?payment_method=cash", formType, "payment_method=cash"},
		{200, "GET /free", "X-Original-URL: /paid\r\nX_Original_URL: /paid\r\nX-Rewrite-URL: /paid\r\n", ""},
		{200, "GET /free", "Edgebft-Account: 3\r\nEdgebft_Account: 3\r\nedgebft.account: 3\r\n", ""},
		{200, "GET /free", "Connection: Edgebft-Account\r\n", ""},
		{200, "GET /free", "A: b\r\n Edgebft-Account: 3\r\nC: d\x85Edgebft-Account: 3\r\n", ""},
		{400, "GET /free", "A: b\rEdgebft-Account: 3\r\n", ""},
		{400, "GET /free", "Edgebft-Account : 3\r\n", ""},
		{200, "GET /free?/../paid", "", ""},
		{200, "GET /%66ree/Things(1)/a%2Cb", "", ""},
		{402, "GET http://other.invalid/paid", "", ""},
	}
	for _, method := range []string{"GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"} {
		list = append(list, hostileRequest{400, method + " /free", "", valve},
			hostileRequest{400, method + " /free", chunked, inChunks})
	}
	for status, targets := range map[int]string{
		400: `/free/../paid /free/%2e%2e/paid /free/.%2E/paid /free/..;/paid /paid;x /;/paid /free\..\paid /./paid //paid
			/free%5c..%5cpaid /free%2f..%2fpaid /%2fpaid /%2570aid /free/%252e%252e/paid /paid%00 /paid%09 /paid%0a /paid#x
			/paid%3f /free/%c0%ae%c0%ae/paid /%u0070aid /free/..%20/paid`,
		402: `/paid /paid/ /%70aid /paid/x /paid?x`,
		404: `/PAID /Paid/ /paid. /paid%2e /paid%20 /paid./x /valve`,
	} {
		for target := range strings.FieldsSeq(targets) {
			list = append(list, hostileRequest{status, "GET " + target, "", ""})
		}
	}
	return list
}

// sendRaw sends bytes on a new connection, and returns the status of the first final response.
func (f *fixture) sendRaw(caller byte, request string) int {
	pipe, _ := f.pipes.dial(f.Context(), "", "")
	defer pipe.Close()
	c := tls.Client(pipe, callerTLSConfigs()[caller])
	require.NoError(f, c.Handshake())
	go func() { _, _ = io.WriteString(c, request) }() // the device may respond without reading everything
	for in := bufio.NewReader(c); ; {
		response, err := http.ReadResponse(in, &http.Request{Method: http.MethodHead})
		require.NoError(f, err, "%q", request)
		if response.StatusCode != http.StatusContinue {
			return response.StatusCode
		}
	}
}

// An upstreamStarter starts a server that appends "METHOD ACCOUNT PATH" to a file for each request that it executes.
type upstreamStarter func(t *testing.T, log string) (url string)

func startGo(t *testing.T, log string) string {
	file, err := os.OpenFile(log, os.O_WRONLY|os.O_APPEND, 0)
	require.NoError(t, err)
	t.Cleanup(func() { _ = file.Close() })
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, io.LimitReader(r.Body, 1))
		fmt.Fprintln(file, cmp.Or(r.Header.Get("X-HTTP-Method-Override"), r.URL.Query().Get("_method"), r.Method),
			cmp.Or(r.Trailer.Get(direct.AccountHeader), r.Header.Get(direct.AccountHeader), "-"),
			path.Clean(cmp.Or(r.Header.Get("X-Original-URL"), r.URL.Path)))
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func startProgram(t *testing.T, program string, args func(port string) []string) string {
	testenv.Needs(t, program)
	free, err := ports.Free("127.0.0.1", 1)
	require.NoError(t, err)
	port := fmt.Sprint(free[0])
	cmd := testenv.Command(t, program, args(port)...)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	testenv.Eventually(t, program+" listens", func() bool {
		c, err := net.Dial("tcp", "127.0.0.1:"+port)
		return err == nil && c.Close() == nil
	})
	return "http://127.0.0.1:" + port
}

func scriptStarter(program, script string, options ...string) upstreamStarter {
	return func(t *testing.T, log string) string {
		return startProgram(t, program, func(port string) []string {
			return append([]string{filepath.Join("testdata", script), port, log}, options...)
		})
	}
}

const nginxConfig = `daemon off; master_process off; pid nginx.pid; events {}
http {
	client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .; uwsgi_temp_path .; scgi_temp_path .;
	underscores_in_headers on; ignore_invalid_headers off;
	log_format executed '$request_method $http_edgebft_account $uri';
	server { listen 127.0.0.1:%s; access_log %q executed; return 200; }
}`

func startNginx(t *testing.T, log string) string {
	return startProgram(t, "/usr/sbin/nginx", func(port string) []string {
		dir := t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(dir, "nginx.conf"), fmt.Appendf(nil, nginxConfig, port, log), 0o600))
		return []string{"-p", dir, "-c", "nginx.conf", "-e", "stderr"}
	})
}

// executedRequests returns the lines of an upstream's log, with each path reduced to its first segment.
func executedRequests(t *testing.T, log string) (list []string) {
	data, err := os.ReadFile(log)
	require.NoError(t, err)
	for line := range strings.Lines(string(data)) {
		methodAndAccount, target, _ := strings.Cut(strings.TrimSpace(line), "/")
		segment, _, _ := strings.Cut(target, "/")
		list = append(list, methodAndAccount+"/"+segment)
	}
	return list
}

func TestRealUpstreamsExecuteOnlyTheCheckedRequest(t *testing.T) {
	for name, start := range map[string]upstreamStarter{
		"Go":                             startGo,
		"Python":                         scriptStarter("python3", "lenient_upstream.py"),
		"Python that ignores Connection": scriptStarter("python3", "lenient_upstream.py", "keep-alive"),
		"Node":                           scriptStarter("node", "lenient_upstream.mjs"),
		"nginx":                          startNginx,
	} {
		t.Run(name, func(t *testing.T) {
			log := filepath.Join(t.TempDir(), "executed")
			require.NoError(t, os.WriteFile(log, nil, 0o600))
			f := newFixture(t, start(t, log), hostileRoutes)
			var want []string
			for _, h := range hostileRequests() {
				for caller, account := range map[byte]string{anonymous: "-", stranger: "4"} {
					assert.Equal(t, h.status, f.sendRaw(caller, h.String()), "%.200q", h)
					if h.status == http.StatusOK {
						want = append(want, h.executedAs(account))
					}
					f.expect("200", buyer, "GET /next") // would complete a partial request, or get its response
					want = append(want, "GET 1 /next")
				}
			}
			if !t.Failed() { // nginx logs a request after it has responded
				testenv.Eventually(t, "the log is complete", func() bool { return len(executedRequests(t, log)) >= len(want) })
			}
			require.ElementsMatch(t, want, executedRequests(t, log))
		})
	}
}

func TestEarlyResponseReachesTheCaller(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if c, _, err := http.NewResponseController(w).Hijack(); err == nil { // net/http would delay the close
			fmt.Fprint(c, "HTTP/1.1 401 Unauthorized\r\nContent-Length: 2\r\n\r\nno")
			_ = c.Close()
		}
	}))
	defer server.Close()
	f, body := newFixture(t, server.URL, "/=free"), strings.Repeat("x", direct.MaxBody)
	for range testenv.Size(3, 20) {
		f.expect("401 no", anonymous, "POST /", withBody(strings.NewReader(body), direct.MaxBody))
	}
}

func TestFailedHandshakeIsNotAnUnknownOutcome(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer server.Close()
	f := newFixture(t, server.URL, "/=2")
	f.expect("502 .*TLS handshake", buyer, "POST /", withPromise(2), withIdempotencyKey("a"))
	f.server.Upstream.transport.TLSClientConfig = server.Client().Transport.(*http.Transport).TLSClientConfig
	f.expect("200", buyer, "POST /", withPromise(2), withIdempotencyKey("a"))
}
