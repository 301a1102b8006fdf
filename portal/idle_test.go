// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"context"
	"net/http"
	"net/url"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/federation/fedapi"
	"github.com/edgebft/edgebft/workloads/market"
)

func TestServicePhasesNeedTicks(t *testing.T) {
	s := &market.Service{Mechanism: market.Voting, Start: 5, EpochMS: 20, Epoch: 1, NextEdge: 45, Pending: 1}
	for span, want := range map[[2]uint64]bool{{25, 32}: false, {25, 33}: true, {33, 44}: false, {33, 45}: true} {
		require.Equal(t, want, servicePhaseBeginsIn(s, 4, span[0], span[1]), span)
	}
}

func TestOnlyVisitorsEndIdleness(t *testing.T) {
	for x, visit := range map[struct{ path, header string }]bool{
		{"/", "Accept"}: true, {"/", BackgroundHeader}: false, {"/", "Upgrade"}: false,
		{fedapi.ExchangePath, "Accept"}: false,
	} {
		r := &http.Request{URL: &url.URL{Path: x.path}, Header: http.Header{x.header: {"websocket"}}}
		v, woken, now := new(visitors), false, time.Now()
		v.countVisits(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
			require.Equal(t, visit, woken, x)
			require.Equal(t, !visit, v.isIdle(now.Add(time.Hour)), "an open stream is a visit")
		}), func(context.Context) { woken = true }).ServeHTTP(nil, r)
		require.Equal(t, !visit, v.isIdle(now), x)
		require.True(t, v.isIdle(now.Add(time.Hour)), x)
	}
}
