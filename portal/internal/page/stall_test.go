// SPDX-License-Identifier: Apache-2.0

package page

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/internal/monitor"
)

func TestStalledClockIsShownWithItsCause(t *testing.T) {
	f := newFixture(t)
	var evidence monitor.ClockEvidence
	var err error
	f.Handler, err = New(f.Ledger, Options{
		Origin: func() time.Time { return origin }, Now: func() time.Time { return f.now },
		ClockProblem: func() monitor.ClockProblem { return evidence.Problem() },
		Consensus:    func() monitor.Snapshot { return monitor.Snapshot{} },
	})
	require.NoError(t, err)
	require.NotContains(t, f.get(http.StatusOK, "/"), "Ledger time is")

	f.now = origin.Add(3 * time.Minute)
	for e, cause := range map[monitor.ClockEvidence]string{
		{}:                                 "No portal collects",
		{Unvouched: true}:                  "Too few validators answer",
		{Collects: true, Unanswered: true}: "Too few validators answer",
		{Collects: true, Pending: true}:    "This portal cannot commit",
		{Collects: true, Unvouched: true}:  "This portal lags",
		{TicksArrive: true}:                "This portal lags",
	} {
		evidence = e
		require.Contains(t, f.get(http.StatusOK, "/"), "Ledger time is 2 minutes behind.</strong> "+cause)
		status := f.get(http.StatusOK, "/operator")
		require.Contains(t, status, "Ledger clock: 2 minutes behind. "+cause)
		if e.Unanswered || e.Pending {
			require.NotContains(t, status, "--no-clock")
			require.NotContains(t, status, "node.yaml")
		}
	}
}

func TestStalledClockIsShownAlthoughTheWallClockIsBehind(t *testing.T) {
	f := newFixture(t)
	var err error
	f.Handler, err = New(f.Ledger, Options{
		Origin: func() time.Time { return origin }, Now: func() time.Time { return origin.Add(-time.Hour) },
		ClockProblem: func() monitor.ClockProblem { return monitor.TooFewAnswers },
		TickDelay:    func() time.Duration { return 3 * time.Minute },
	})
	require.NoError(t, err)
	require.Contains(t, f.get(http.StatusOK, "/"), "Ledger time is 3 minutes behind.")
}
