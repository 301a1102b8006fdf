// SPDX-License-Identifier: Apache-2.0

package node

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
)

var discardLogger = slog.New(slog.NewTextHandler(io.Discard, nil))

// The backoff grows to a minute. It resets after an incarnation that served long enough, but not after a slow failure
// to start.
func TestRetryBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(context.Background())
		var ended time.Time
		var pauses []time.Duration
		err := runWithRetries(ctx, discardLogger, false, func(_ context.Context, up func()) error {
			if !ended.IsZero() {
				pauses = append(pauses, time.Since(ended))
			}
			switch len(pauses) {
			case 3:
				time.Sleep(2 * backoffResetAfter) // a slow start that fails without reporting that the node is up
			case 9:
				up()
				time.Sleep(backoffResetAfter)
			case 10:
				up()
				time.Sleep(backoffResetAfter / 2)
			case 12:
				stop()
			}
			ended = time.Now()
			return syscall.EADDRNOTAVAIL
		})
		require.ErrorIs(t, err, syscall.EADDRNOTAVAIL, "the last incarnation's error")
		require.Len(t, pauses, 12)
		for i, most := range []time.Duration{1, 2, 4, 8, 16, 32, 60, 60, 60, 1, 2, 4} {
			most *= time.Second
			require.LessOrEqual(t, pauses[i], most, "pause %d", i)
			require.Greater(t, pauses[i], most*3/4-1, "pause %d", i)
		}
	})
}

func TestPermanentErrorsStopRetries(t *testing.T) {
	transient := classifyError(&exit.Error{Code: exit.Usage, Err: syscall.EADDRINUSE})
	for _, tc := range []struct {
		name     string
		failFast bool
		results  []error // one per incarnation; then the context is cancelled
		want     int     // number of incarnations before the retries stop; 0 if they do not
	}{
		{name: "address in use", results: []error{transient, transient}},
		{name: "stop without an error", results: []error{nil}},
		{name: "wrong file", results: []error{transient, classifyError(errors.New("wrong"))}, want: 2},
		{name: "a host that cannot be closed", results: []error{errors.Join(errors.New("a failed disk"), stopTimeoutError{errors.New("stopping")})}, want: 1},
		{name: "first error", failFast: true, results: []error{transient, transient}, want: 1},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, stop := context.WithCancel(context.Background())
				defer stop()
				n := 0
				err := runWithRetries(ctx, discardLogger, tc.failFast, func(context.Context, func()) error {
					if n++; n > len(tc.results) {
						stop()
						return context.Canceled
					}
					return tc.results[n-1]
				})
				if tc.want == 0 {
					require.NoError(t, err)
					require.Equal(t, len(tc.results)+1, n)
					return
				}
				require.Equal(t, tc.results[tc.want-1], err)
				require.Equal(t, tc.want, n)
			})
		})
	}
}

// Once a replica has been up, it retries as usual despite failFast.
func TestFailFastAppliesOnlyBeforeFirstStartup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(context.Background())
		n := 0
		require.NoError(t, runWithRetries(ctx, discardLogger, true, func(_ context.Context, up func()) error {
			if n++; n == 1 {
				up()
			} else if n == 3 {
				stop()
				return nil
			}
			return syscall.EIO
		}))
		require.Equal(t, 3, n)
	})
}
