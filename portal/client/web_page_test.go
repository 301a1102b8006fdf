// SPDX-License-Identifier: Apache-2.0

package client

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWebPageIsNotAPortalResponse(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "<p>Top up your balance.")
	}))
	defer server.Close()
	err := New(server.URL).Get(t.Context(), "/v1/federation", new(any))
	require.ErrorContains(t, err, `"<p>Top up your balance.", which is not a portal response`)
}
