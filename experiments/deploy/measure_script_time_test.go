// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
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
