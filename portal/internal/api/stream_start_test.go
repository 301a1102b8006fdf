// SPDX-License-Identifier: Apache-2.0

package api

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyEventSourcesWithoutPositionGetAFirstEvent(t *testing.T) {
	const comment, event = "id: 7.0\n: connected\n\n", "id: 7.0\nevent: connected\ndata:\n\n"
	for _, c := range []struct{ target, accept, want string }{
		{"/v1/events", "text/event-stream", event},
		{"/v1/events?after=7", "text/event-stream", comment},
		{"/v1/events", "*/*", comment},
	} {
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, c.target, nil)
		r.Header.Set("Accept", c.accept)
		require.NotNil(t, new(server).startStream(w, r, "7.0"))
		require.Equal(t, c.want, w.Body.String(), "%+v", c)
	}
}
