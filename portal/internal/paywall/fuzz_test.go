// SPDX-License-Identifier: Apache-2.0

package paywall

import (
	"bufio"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/internal/direct"
	"github.com/edgebft/edgebft/portal/internal/lastseen/ledgertest"
)

// FuzzCall sends arbitrary bytes on a stranger's connection. Only free requests may reach the upstream, with the
// stranger's identity, and nothing may be charged.
func FuzzCall(f *testing.F) {
	for i, h := range hostileRequests() {
		if i%8 == 0 && len(h.body) < smallBodyBytes {
			f.Add(h.String())
		}
	}
	f.Add(hostileRequest{line: fmt.Sprintf("GET %s%x?deposit=1", direct.ChannelsPath, ledgertest.ChannelID)}.String())
	f.Add(hostileRequest{line: "POST /paid", body: "x", header: "Idempotency-Key: a\r\nEdgebft-Retry-Ms: 1\r\n" +
		"Edgebft-Price: 2\r\nEdgebft-Promise: " + strings.Repeat("0c", 88) + "\r\n"}.String())
	f.Fuzz(func(t *testing.T, input string) {
		runWithFixture(t, "stranger", func(f *fixture) {
			f.upstream = func(_ http.ResponseWriter, r *http.Request) {
				assert.Regexp(f, "^/base/free($|[/?])", r.RequestURI)
				assert.NotContains(f, r.URL.Path+"/", "/../")
				assert.Equal(f, []string{"4"}, r.Header[direct.AccountHeader])
				assert.True(f, r.ContentLength == 0 || r.ContentLength > 0 && r.Close)
			}
			pipe, _ := f.pipes.dial(f.Context(), "", "")
			defer pipe.Close()
			c := tls.Client(pipe, callerTLSConfigs()[stranger])
			go func() { _, _ = io.WriteString(c, input) }()
			_ = c.SetDeadline(time.Now().Add(time.Hour))
			_, err := io.Copy(io.Discard, c)
			require.NotErrorIs(f, err, os.ErrDeadlineExceeded, "the device closes an idle connection")
			require.Zero(f, f.totalCharged.Load())
		})
	})
}

// FuzzMethodParameter checks that hasMethodParameter finds the parameter whenever a standard parser does.
func FuzzMethodParameter(f *testing.F) {
	for _, seed := range []string{"_method=PUT", "a=1&%5fmethod=PUT", `{"\u005fmetho\u0064": "PUT"}`, "%", `\u00`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		form, _ := url.ParseQuery(string(text))
		var object map[string]any
		_ = json.Unmarshal(text, &object)
		found := hasMethodParameter(text)
		require.True(t, found || form.Get("_method") == "" && object["_method"] == nil)
	})
}

// FuzzRequestLine checks that beginsWithRequestLine finds every request line that net/http accepts, if it has a common
// method.
func FuzzRequestLine(f *testing.F) {
	f.Add("POST /valve HTTP/1.1\r\n\r\n")
	f.Add("GET http://a/b HTTP/1.0\n\n")
	f.Fuzz(func(t *testing.T, body string) {
		r, err := http.ReadRequest(bufio.NewReader(strings.NewReader(body[:min(len(body), maxRequestLineBytes)])))
		found := beginsWithRequestLine([]byte(body))
		require.True(t, found || err != nil || !slices.Contains([]string{"GET", "POST", "PUT", "DELETE"}, r.Method))
	})
}
