// SPDX-License-Identifier: Apache-2.0

package followhost

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/follow"
)

// laggingFollower is a Follower whose state is a minute old until the given time, and current afterwards.
type laggingFollower struct {
	echo
	lagsUntil  time.Time
	confirmErr error
}

func (l *laggingFollower) Confirmed() error { return l.confirmErr }

func (l *laggingFollower) Status() follow.Status {
	if time.Now().Before(l.lagsUntil) {
		return follow.Status{Applied: 1, ProvedAgeMS: new(int64(60_000))}
	}
	return follow.Status{Applied: 7, ProvedAgeMS: new(int64)}
}

func (l *laggingFollower) Demand(maxAge time.Duration) func() bool {
	return func() bool { return *l.Status().ProvedAgeMS <= maxAge.Milliseconds() }
}

func TestReadWaitsForItsDemand(t *testing.T) {
	for _, tc := range []struct {
		params      string
		unconfirmed error
		status      int
		want        string
	}{
		{"", nil, 200, `"proved_age_ms":60000`},
		{"max_age=2m", nil, 200, `"proved_age_ms":60000`},
		{"max_age=0", nil, 200, `"proved_age_ms":0`},
		{"min_height=7", nil, 200, `"proved_age_ms":0`},
		{"min_height=8", nil, 503, "height 7, but the read demands 8"},
		{"max_age=5s&wait=1s", nil, 503, "1m0s ago"},
		{"", errors.New("retired keys"), 503, "retired keys"},
		{"max_age=5", nil, 400, "not a valid duration"},
		{"max_age=-1s", nil, 400, "not a valid duration"},
		{"min_height=", nil, 400, "not a valid height"},
		{"maxage=5s", nil, 400, "not a valid parameter"},
		{"max-age=5s", nil, 400, "not a valid parameter"},
		{"mx_age=5s", nil, 400, "not a valid parameter"},
		{"minHieght=7", nil, 400, "not a valid parameter"},
		{"_=1767&page=2&minute=5&a;b", nil, 200, `"proved_age_ms":60000`},
		{"max_age=0;wait=1s", nil, 400, "semicolon"},
		{"max_age=1h&max_age=0", nil, 400, "give it once"},
		{"wait=1h", nil, 400, "limit of 30s"},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := &laggingFollower{lagsUntil: time.Now().Add(3 * time.Second), confirmErr: tc.unconfirmed}
			w := post(newServer(f, firstByteApp{}, true), "/v1/query?"+tc.params, []byte("q"), nil)
			require.Contains(t, w.Body.String(), tc.want)
			require.Equal(t, tc.status, w.Code, tc.params)
		})
	}
}

func TestWaitingReadsDoNotCrowdOutOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, done := newServer(new(echo), firstByteApp{}, true), make(chan string, maxQueries)
		for range maxQueries {
			go func() { done <- post(server, "/v1/query?max_age=0&wait=1s", []byte("q"), nil).Body.String() }()
		}
		synctest.Wait()
		require.Len(t, done, maxQueries-maxWaitingQueries)
		require.Equal(t, http.StatusOK, post(server, "/v1/query", []byte("q"), nil).Code)
		for range maxQueries {
			require.Contains(t, <-done, "not proved")
		}
	})
}

func TestAbandonedQueriesAreSkipped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		q, ran, done := newQueryQueue(slog.New(slog.NewTextHandler(&log, nil))), 0, make(chan error)
		ctx, cancel := context.WithTimeout(t.Context(), 1500*time.Millisecond)
		defer cancel()
		for range 32 {
			go func() { done <- q.run(ctx, runDirectly, func() { ran++; <-time.After(time.Second) }) }()
		}
		for range 32 {
			<-done
		}
		require.Equal(t, 2, ran)
		require.EqualValues(t, 30, q.skippedCount.Load())
		require.Equal(t, 1, strings.Count(log.String(), "skipping queries"))
		require.Equal(t, 1, strings.Count(log.String(), "a slow query"))
	})
}
