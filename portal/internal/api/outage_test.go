// SPDX-License-Identifier: Apache-2.0

package api

import (
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/internal/portaltest"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

func TestStatusAndEventsAcrossOutage(t *testing.T) {
	scheme, origin, now := auth.RealApp(), time.Unix(0, 0), time.Unix(63, 0)
	g := genesis(scheme)
	g.Rules = market.MaxRules()
	c := portaltest.NewPausing(t, g, scheme)
	h, err := New(c.Ledger, c, Options{
		Log: slog.New(slog.DiscardHandler), Origin: func() time.Time { return origin }, Now: func() time.Time { return now },
	})
	require.NoError(t, err)
	b := &fixture{t, c, h, scheme}

	b.tickTo(1000)
	require.Subset(t, b.get("/v1/status"), map[string]any{"time": "1000", "behind": "62000", "stalled": "60000"})
	b.tickTo(63_000)
	require.Subset(t, b.get("/v1/status"),
		map[string]any{"time": "3000", "behind": "0", "paused": "60000", "origin": "1970-01-01T00:01:00Z"})
	require.Contains(t, b.get("/v1/clock"), "history")
	require.Zero(t, c.Ledger.Age(origin, now))
	require.EqualValues(t, 3000, c.Ledger.TimeAt(now.Sub(origin)))
	require.EqualValues(t, 1000, c.Ledger.Wall(1000), "past dates stay")

	events, _, _ := c.Ledger.Events(ledger.Place{}, 10, (&eventFilter{Type: []string{ledger.VerdictGiven}}).matches)
	require.Len(t, events, 1)
	require.Equal(t, "resync", events[0].Type)
}
