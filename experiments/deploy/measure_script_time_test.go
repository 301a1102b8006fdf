// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/contract/clockview"
)

func TestScriptTimeIsPostedUntilThePortalRefusesIt(t *testing.T) {
	statuses := []int{http.StatusOK, http.StatusServiceUnavailable, http.StatusOK, http.StatusNotFound}
	var posts atomic.Int64
	portal := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		assert.Equal(t, "POST /script-time/7", r.Method+" "+r.URL.Path)
		w.WriteHeader(statuses[posts.Add(1)-1])
	}))
	defer portal.Close()
	var log strings.Builder
	script := &clockview.ScriptTime{Local: func() uint64 { return 7 }}
	d := &loadRun{options: LoadOptions{Logger: slog.New(slog.NewTextHandler(&log, nil))}}
	d.postScriptTimes(t.Context(), portal.URL+clockview.ScriptTimePath, script, time.Millisecond)
	require.EqualValues(t, len(statuses), posts.Load())
	require.Contains(t, log.String(), "too old")
}

// slowLink answers each request with status 200 after its delay.
type slowLink struct{ delay time.Duration }

func (l slowLink) RoundTrip(req *http.Request) (*http.Response, error) {
	select {
	case <-req.Context().Done():
		return nil, req.Context().Err()
	case <-time.After(l.delay):
		return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
	}
}

func TestPostOutlastsACongestedLinkButNotAPausedPortal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const url = "http://portal.test/"
		status, err := post(t.Context(), &http.Client{Transport: slowLink{2 * time.Second}}, url)
		require.NoError(t, err)
		require.Equal(t, http.StatusOK, status)
		_, err = post(t.Context(), &http.Client{Transport: slowLink{time.Minute}}, url)
		require.ErrorIs(t, err, context.DeadlineExceeded)
	})
}
