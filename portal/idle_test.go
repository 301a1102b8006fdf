// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOnlyVisitorsEndIdleness(t *testing.T) {
	for header, visit := range map[string]bool{"Accept": true, BackgroundHeader: false, "Upgrade": false} {
		v, woken, now := new(visitors), false, time.Now()
		v.count(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
			require.Equal(t, visit, woken, header)
			require.Equal(t, !visit, v.idle(now.Add(time.Hour)), "an open stream is a visit")
		}), func(context.Context) { woken = true }).ServeHTTP(nil, &http.Request{Header: http.Header{header: {"websocket"}}})
		require.Equal(t, !visit, v.idle(now), header)
		require.True(t, v.idle(now.Add(time.Hour)), header)
	}
}
