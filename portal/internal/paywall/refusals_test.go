// SPDX-License-Identifier: Apache-2.0

package paywall

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/internal/direct"
	"github.com/edgebft/edgebft/portal/internal/lastseen/ledgertest"
)

func TestBadInputCostsNothing(t *testing.T) {
	runWithFixture(t, "all", func(f *fixture) {
		f.expect("200 sunny", buyer, "GET /paid", withPromise(2))
		f.expect(`402 .*"price":"2","terms":.*/valve`, anonymous, "GET /paid", withPromise(4))
		f.expect("402 .*costs 2", buyer, "GET /paid")
		f.expect("402 .*costs 2", buyer, "GET /paid", withPromise(9), withHeader(direct.PriceHeader, "7"))
		f.expect("402 .*stale", buyer, "GET /paid", withPromise(2))
		f.expect("402 .*stale", buyer, "GET /paid", withPromise(1))
		f.expect("402 .*adds only 1", buyer, "GET /paid", withPromise(3))
		f.expect("402 .*exceeds the deposit", buyer, "GET /paid", withPromise(10_001))
		f.expect("400 .*Promise", buyer, "GET /paid", withPromise(4), withHeader(direct.PromiseHeader, "00"))
		f.expect("403 .*not signed", buyer, "GET /paid", withPromiseBy(stranger, 4))
		f.expect("403 .*another key", stranger, "GET /paid", withPromise(4))
		f.expect("403 .*no account", stranger+1, "GET /paid", withPromise(4))
		f.expect("403 .*owner", buyer, "POST /valve", withHeader(direct.AccountHeader, "3"))
		f.expect("403 .*owner", anonymous, "POST /valve")
		f.expect("404 .*no_route", owner, "GET /valve")
		f.expect("400 .*could leave", buyer, "GET /paid/../../secret", withPromise(4))
		f.expect("400 .*could leave", anonymous, "GET /free/%2e%2e/paid")
		balance := fmt.Sprintf("GET %s%x", direct.ChannelsPath, ledgertest.ChannelID)
		f.expect("403 .*certificate", anonymous, balance)
		f.expect(`200 {"promise":""`, stranger, balance)
		body := make([]byte, 8<<20+1)
		for _, size := range []int64{8<<20 + 1, -1} {
			f.expect("413 .*limit", buyer, "POST /paid", withPromise(4), withBody(bytes.NewReader(body), size))
		}
		f.requireCounts(1, 2)
		f.expect("200", buyer, "POST /paid", withPromise(4), withBody(bytes.NewReader(body[1:]), 8<<20))
	})
}

func TestLedgerChangesApplyToOpenConnections(t *testing.T) {
	for name, c := range map[string]struct {
		path, field   string
		value         any
		paid, command string
	}{
		"device revoked": {ledgertest.DevicePath, "revoked", true, "403 .*revoked", "403 .*revoked"},
		"device rekeyed": {ledgertest.DevicePath, "key", direct.Key{9}, "403 .*replaced", "403 .*replaced"},
		"device sold":    {ledgertest.DevicePath, "owner", "4", "409 .*former owner", "403 .*owner"},
		"payer revoked":  {ledgertest.DeviceKeyPath(buyer), "revoked", true, "403 .*revoked", "200"},
		"payer rekeyed":  {ledgertest.AccountPath(buyer), "key", direct.Key{9}, "403 .*replaced", "200"},
		"owner revoked":  {ledgertest.DeviceKeyPath(owner), "revoked", true, "200", "403 .*revoked"},
		"owner rekeyed":  {ledgertest.AccountPath(owner), "key", direct.Key{9}, "200", "403 .*replaced"},
		"settling":       {ledgertest.ChannelPath, "state", "settling", "409 .*settling", "200"},
		"other payee":    {ledgertest.ChannelPath, "payee", "4", "404 .*no channel", "200"},
		"short period":   {ledgertest.ChannelPath, "settleMs", "3599999", "422 .*least", "200"},
		"long period":    {ledgertest.ChannelPath, "settleMs", "604800001", "422 .*most", "200"},
	} {
		runWithFixture(t, name, func(f *fixture) {
			f.expect("200", buyer, "GET /paid", withPromise(2))
			body, w := io.Pipe()
			f.channelSemaphore <- struct{}{}
			queued, uploading := f.beginCall(buyer, "GET /paid", withPromise(4)),
				f.beginCall(owner, "POST /valve", withBody(body, -1))
			f.Set(c.path, c.field, c.value)
			time.Sleep(5 * time.Second)
			<-f.channelSemaphore
			require.NoError(f, w.Close())
			require.Regexp(f, "^"+c.paid, <-queued)
			require.Regexp(f, "^"+c.command, <-uploading)
			f.expect(c.paid, buyer, "GET /paid", withPromise(6))
			f.expect(c.command, owner, "POST /valve")
			require.Equal(f, c.paid == "200", f.totalCharged.Load() > 2)
		})
	}
}

func TestUnpaidRoutesOutlastAnOutage(t *testing.T) {
	runWithFixture(t, "a day", func(f *fixture) {
		f.expect("200", buyer, "GET /paid", withPromise(2))
		f.Down.Store(true)
		time.Sleep(24 * time.Hour)
		f.expect("503 .*ledger_too_old", buyer, "GET /paid", withPromise(4))
		f.expect("200", owner, "POST /valve")
		f.expect("200", anonymous, "GET /free")
		f.expect("200", stranger, "GET /free", withIdempotencyKey("a"))
		for _, down := range []bool{true, false} {
			f.Down.Store(down)
			f.expect("504", stranger, "GET /free", withIdempotencyKey("a"), withHeader(direct.RetryHeader, "20000"))
		}
		f.requireCounts(4, 2)
	})
}

func TestHeadersCannotBeForged(t *testing.T) {
	runWithFixture(t, "both directions", func(f *fixture) {
		f.Set(ledgertest.DeviceKeyPath(buyer), "device", direct.ID{1})
		var got *http.Request
		f.upstream = func(w http.ResponseWriter, r *http.Request) {
			got = r
			w.Header().Set(direct.RefusalHeader, "forged")
			w.Header().Set("Location", "http://upstream.invalid/base/paid/2")
		}
		options := []option{
			withPromise(2), withHeader("User-Agent", "kept"), withHeader("Connection", direct.AccountHeader+", Hop"),
		}
		for name := range strings.FieldsSeq(`Edgebft-Account edgebft_account Edgebft.Device Idempotency-Key Hop Proxy
		X-Forwarded-For X-Original-URL X-HTTP-Method-Override SCRIPT_NAME Remote-User Upgrade
		Forwarded Content_Length X-Method X-Middleware-Subrequest X-Remote-User`) {
			options = append(options, withHeader(name, "3"))
		}
		f.expect("200", anonymous, "GET /free", options...)
		require.Equal(f, http.Header{"User-Agent": {"kept"}, "Forwarded": {"for=unknown"}}, got.Header)
		response, err := f.send(buyer, "GET /paid/a%20b?q=%2F", options...)
		require.NoError(f, err)
		defer response.Body.Close()
		require.Equal(f, http.Header{
			"User-Agent": {"kept"}, direct.AccountHeader: {"1"}, direct.DeviceHeader: {fmt.Sprintf("%x", direct.ID{1})},
			"Forwarded": {"for=unknown"},
		}, got.Header)
		require.Equal(f, "upstream.invalid/base/paid/a%20b?q=%2F", got.Host+got.RequestURI)
		require.Empty(f, response.Header.Get(direct.RefusalHeader))
		require.Equal(f, "/paid/2", response.Header.Get("Location"))
	})
}

func TestStrangersCannotBlockPaidUploads(t *testing.T) {
	for _, line := range []string{"POST /paid", "POST /free"} {
		runWithFixture(t, line, func(f *fixture) {
			body, w := io.Pipe()
			defer w.Close()
			for range 4 {
				f.beginCall(stranger, line, withPromiseBy(stranger, 2), withBody(body, direct.MaxBody))
			}
			f.expect("200", buyer, "POST /paid", withPromise(2),
				withBody(bytes.NewReader(make([]byte, 2*smallBodyBytes)), 2*smallBodyBytes))
		})
	}
}

func TestPathKeepsItsEncodingBelowTheRoute(t *testing.T) {
	runWithFixture(t, "all", func(f *fixture) {
		f.upstream = func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Location", r.RequestURI)
			fmt.Fprint(w, r.RequestURI)
		}
		for target, want := range map[string]string{
			"/free": "/free", "/%66ree/": "/free/", "/fr%65e/Things(1)/a%2Cb,c%2Bd?%2C": "/free/Things(1)/a%2Cb,c%2Bd?%2C",
		} {
			require.Equal(f, "200 /base"+want, f.call(anonymous, "GET "+target))
			response, err := f.send(anonymous, "HEAD "+target)
			require.NoError(f, err)
			require.NoError(f, response.Body.Close())
			require.Equal(f, want, response.Header.Get("Location"))
		}
	})
}

func TestUpstreamConnectionIsReusedOnlyWithoutABody(t *testing.T) {
	runWithFixture(t, "all", func(f *fixture) {
		f.upstream = func(w http.ResponseWriter, r *http.Request) { w.Header().Set("Closes", fmt.Sprint(r.Close)) }
		for line, body := range map[string]string{"GET /free": "", "POST /free": "", "PUT /free": "x", "HEAD /free": ""} {
			response, err := f.send(anonymous, line, func(r *http.Request) { direct.SetBodyOnce(r, []byte(body)) })
			require.NoError(f, err)
			require.NoError(f, response.Body.Close())
			require.Equal(f, fmt.Sprint(body != "" || line == "HEAD /free"), response.Header.Get("Closes"), line)
		}
	})
}
