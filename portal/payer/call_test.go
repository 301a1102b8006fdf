// SPDX-License-Identifier: Apache-2.0

package payer

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/internal/direct"
)

func TestPaymentsListExactlyTheChargedCalls(t *testing.T) {
	f := newFixture(t, withFee)
	f.setLimits(1000, 100)
	f.call("/free", "200 for 0, maker 1, owner 3, via "+f.device.Listen)
	f.call("/valve", "403 for 0")
	f.call("/a/../b", "400 for 0")
	f.call("/dear", "the limit per call is 10")
	require.Empty(t, f.channels())
	f.call("/forecast?secret", paidCallOutcome)
	f.call("/fail", "500 for 0")
	f.call("/ten/a", "200 for 10")
	f.restartPayer()
	head := f.request("/forecast")
	head.Method = http.MethodHead
	require.Contains(t, outcome(f.payer, head), paidCallOutcome)
	list, _ := f.payments()
	require.Equal(t, []string{"fee  1", "/ GET /forecast 2", "/ten GET /ten/a 10", "/ HEAD /forecast 2"}, list)
	f.requireSpent(15)
}

func TestDailyLimitSparesFailedFreeAndRepeatedCalls(t *testing.T) {
	f := newFixture(t)
	f.setLimits(5, 0)
	for range 4 {
		f.call("/fail", "500 for 0")
	}
	f.buy(1)
	last := f.request("/forecast")
	last.Header.Set(direct.KeyHeader, "last")
	require.Contains(t, outcome(f.payer, last), paidCallOutcome)
	for range 2 {
		f.call("/forecast", "4 of the daily limit of 5")
		f.call("/free", "200 for 0")
		require.Contains(t, outcome(f.payer, last), "200 for 0")
		f.restartPayer()
	}
	require.EqualValues(t, 8, f.executedCalls.Load())
	f.requireSpent(4)
}

func TestCallFollowsPriceChangesWithinTheLimit(t *testing.T) {
	f := newFixture(t)
	f.buy(1)
	for _, step := range [][2]string{{"10", "200 for 10"}, {"11", "limit per call"}, {"1", "for 1,"}, {"0", "200 for 0"}} {
		f.device.Routes = "/=" + step[0]
		f.startDevice()
		f.call("/forecast", step[1])
	}
	f.requireSpent(13)
}

func TestRedirectsStayOnTheDeviceAndShareTheLimit(t *testing.T) {
	f := newFixture(t)
	keyed := f.request("/redirect?/forecast")
	keyed.Header.Set(direct.KeyHeader, "key")
	require.Contains(t, outcome(f.payer, keyed), paidCallOutcome)
	f.call(strings.Repeat("/redirect?", 8)+"/forecast", "can already claim 10")
	f.call("/redirect?edgebft://"+strings.Repeat("1", 32)+"/valve", "refusing a redirect")
	f.call("/redirect?"+f.device.Upstream, "expected edgebft://")
	capped := f.request("/redirect?/forecast")
	capped.Header.Set(MaxPriceHeader, "3")
	require.Contains(t, outcome(f.payer, capped), "can already claim 2")
	f.requireSpent(4 + 10 + 2 + 2 + 2)
}

func TestStreamedBodyHoldsTheChannelUntilItEnds(t *testing.T) {
	f := newFixture(t)
	f.call("/large", paidCallOutcome)
	f.call("/broken", "unexpected EOF")
	response, err := f.payer.RoundTrip(f.request("/endless"))
	require.NoError(t, err)
	f.call("/free", "200 for 0")
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	require.Contains(t, outcome(f.payer, f.request("/forecast").WithContext(cancelled)), "context canceled")
	require.NoError(t, response.Body.Close())
	require.NoError(t, response.Body.Close())
	f.buy(1)
	list, _ := f.payments()
	require.Equal(t, []string{"/ GET /large 2", "/ GET /endless 2", "/ GET /forecast 2"}, list)
	f.requireSpent(6)
}

// The test uses two transports in place of two processes, because both cases rely on the same file locks.
func TestConcurrentCallsShareChannelAndLimit(t *testing.T) {
	f := newFixture(t)
	f.setLimits(50, 20)
	var served, lookups atomic.Int64
	f.onRequest.Store(new(func(r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/v1/devices/") {
			lookups.Add(1)
		}
	}))
	var calls sync.WaitGroup
	for _, payer := range []*Transport{f.payer, f.newPayer(f.dir)} {
		for range 4 {
			calls.Go(func() {
				got := outcome(payer, f.request("/forecast"))
				for ; strings.HasPrefix(got, paidCallOutcome); got = outcome(payer, f.request("/forecast")) {
					served.Add(1)
				}
				assert.Contains(t, got, ErrLimit.Error())
			})
		}
	}
	calls.Wait()
	require.Equal(t, []int64{25, 25, 2}, []int64{served.Load(), f.executedCalls.Load(), lookups.Load()})
	require.Len(t, f.channels(), 1)
	f.requireSpent(50)
}

func TestInvalidRequestsCostNothing(t *testing.T) {
	f := newFixture(t)
	for want, change := range map[string]func(*http.Request){
		"32 hexadecimal digits": func(r *http.Request) { r.URL.Host = "station" },
		"does not exist":        func(r *http.Request) { r.URL.Host = strings.Repeat("1", 32) },
		"device 00000000":       func(r *http.Request) { r.URL.Host = strings.Repeat("0", 32) },
		"not a valid header":    func(r *http.Request) { r.Header.Set("A", "\n") },
		"ContentLength is 3":    func(r *http.Request) { r.Body, r.ContentLength = io.NopCloser(strings.NewReader("a")), 3 },
		"number of tokens":      func(r *http.Request) { r.Header.Set(MaxPriceHeader, "-1") },
		"maximum price is 1":    func(r *http.Request) { r.Header.Set(MaxPriceHeader, "1") },
		"exceeds the limit":     func(r *http.Request) { r.Body = io.NopCloser(bytes.NewReader(make([]byte, 9<<20))) },
	} {
		r := f.request("/forecast")
		change(r)
		require.Contains(t, outcome(f.payer, r), want)
	}
	require.Zero(t, f.earnings(buyer))
}
