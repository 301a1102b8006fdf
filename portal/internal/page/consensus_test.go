// SPDX-License-Identifier: Apache-2.0

package page

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/browser"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/internal/monitor"
)

// newConsensusFixture returns pages with buttons. Only validator 0 may stop, which makes validator 1 the leader.
func newConsensusFixture(t *testing.T) (*fixture, *monitor.Monitor) {
	f, m := newFixture(t), monitor.New("rbft", nil)
	set := func(_ context.Context, id int, running bool) error {
		if id != 0 {
			return errors.New("too few would remain")
		}
		list := make([]monitor.Validator, 4)
		for i := range list {
			list[i].ID, list[i].Up = i, running || i > 0
			if !running {
				list[i].View, list[i].Leader = 1, 1
			}
		}
		m.Observe(origin.Add(time.Second), 1, list)
		return nil
	}
	require.NoError(t, set(t.Context(), 0, true))
	for i := range 3 {
		m.Complete(time.Millisecond)
		m.Sample(origin.Add(time.Duration(i)*time.Second), uint64(7*i))
	}
	var err error
	f.Handler, err = New(f.Ledger, Options{Consensus: m.Snapshot, SetValidator: set})
	require.NoError(t, err)
	return f, m
}

func TestValidatorButtonAcceptsOnlyItsOwnPage(t *testing.T) {
	f, m := newConsensusFixture(t)
	for _, c := range []struct {
		method, host, id, site, origin string
		status                         int
	}{
		{"GET", "localhost", "0", "", "", http.StatusNotFound},
		{"POST", "localhost", "0", "cross-site", "", http.StatusForbidden},
		{"POST", "localhost", "0", "same-site", "", http.StatusForbidden},
		{"POST", "localhost", "0", "", "http://other.example", http.StatusForbidden},
		{"POST", "rebound.example", "0", "same-origin", "", http.StatusForbidden},
		{"POST", "localhost", "x", "same-origin", "", http.StatusBadRequest},
		{"POST", "[::1]:8080", "1", "same-origin", "", http.StatusConflict},
		{"POST", "127.0.0.1:8080", "0", "same-origin", "", http.StatusSeeOther},
	} {
		require.Empty(t, m.Snapshot().Events)
		r, w := httptest.NewRequest(c.method, "/operator/validators/"+c.id+"/stop", nil), httptest.NewRecorder()
		r.Host, r.Header = c.host, http.Header{"Sec-Fetch-Site": {c.site}, "Origin": {c.origin}}
		f.ServeHTTP(w, r)
		require.Equal(t, c.status, w.Code, c)
		require.NotContains(t, w.Body.String(), "too few would remain")
	}
	text := f.get(http.StatusOK, "/operator")
	for _, want := range []string{"rbft", "Leader in view 1", "7.0 tx/s", "1.0 ms", `Stop validator 1" disabled`} {
		require.Contains(t, text, want)
	}
}

func TestOperatorChartsAndButtons(t *testing.T) {
	testenv.Needs(t, "Chromium")
	f, _ := newConsensusFixture(t)
	leader := browser.Open(t, f.newPortalHandler(), "409 /operator/validators/1/stop").Look("/operator", 390, `
		const one = selector => document.querySelector(selector);
		await until(() => one('#throughput').dataset.points === '2' && one('#latency').dataset.points === '2');
		one('#validator-1 button').click();
		await until(() => one('#consensus-error').textContent.includes('validator 1 was not stopped'));
		one('#validator-0 button').click();
		await until(() => one('#validator-0 button').textContent === 'Restart');
		return one('#leader b').textContent`)
	require.Equal(t, "Validator 1", leader)
}
