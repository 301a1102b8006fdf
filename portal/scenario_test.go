// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/contract/clockview"
)

func TestScriptTimeAdvancesOnlyByPostedLaterTimes(t *testing.T) {
	script := &clockview.ScriptTime{Local: func() uint64 { return 10 }}
	const fromAPI = http.StatusTeapot
	handler := acceptScriptTime(script, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(fromAPI)
	}))
	for _, step := range []struct {
		method, ms string
		status     int
		now        uint64
	}{
		{http.MethodPost, "5", http.StatusOK, 10},
		{http.MethodPost, "30", http.StatusOK, 30},
		{http.MethodPost, "20", http.StatusOK, 30},
		{http.MethodPost, "-40", http.StatusBadRequest, 30},
		{http.MethodPost, "40ms", http.StatusBadRequest, 30},
		{http.MethodPost, "18446744073709551616", http.StatusBadRequest, 30},
		{http.MethodPost, "", fromAPI, 30},
		{http.MethodGet, "40", fromAPI, 30},
		{http.MethodPost, "40", http.StatusOK, 40},
	} {
		response := httptest.NewRecorder()
		handler.ServeHTTP(response, httptest.NewRequest(step.method, clockview.ScriptTimePath+step.ms, nil))
		require.Equal(t, step.status, response.Code, "%s %q", step.method, step.ms)
		require.Equal(t, step.now, script.Now(), "%s %q", step.method, step.ms)
	}
}
