// SPDX-License-Identifier: Apache-2.0

package client

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/base/warn"
)

func TestClientWarnsOfAHighProvedAge(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Edgebft-Proved-Age-Ms", "47000")
		fmt.Fprint(w, "{}")
	}))
	defer s.Close()
	var out strings.Builder
	require.NoError(t, New(s.URL).Get(warn.To(t.Context(), &out), "/v1/totals", new(struct{})))
	require.Contains(t, out.String(), "data is 47s old")
}

func TestClientWarnsOnceOfAnOutage(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		age      string
		status   int // the status of the first two responses
		warnings int
		want     string
	}{
		{"", http.StatusAccepted, 0, ""},
		{"900", http.StatusTooManyRequests, 0, ""},
		{"125300", http.StatusAccepted, 1, "data is 2m5s old"},
		{"", http.StatusServiceUnavailable, 1, `retrying until interrupted: "uplink is down\x1b"`},
	} {
		t.Run(fmt.Sprint(c.age, "/", c.status), func(t *testing.T) {
			t.Parallel()
			var calls atomic.Int32
			s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Edgebft-Age-Ms", c.age)
				if calls.Add(1) > 2 {
					fmt.Fprint(w, `{"certified": true}`)
					return
				}
				w.WriteHeader(c.status)
				fmt.Fprint(w, `{"detail": "uplink is down\u001b"}`)
			}))
			defer s.Close()
			var out strings.Builder
			_, err := New(s.URL).Post(warn.To(t.Context(), &out), []byte{1})
			require.NoError(t, err)
			require.Equal(t, c.warnings, strings.Count(out.String(), "warning: "))
			require.Contains(t, out.String(), c.want)
		})
	}
}
