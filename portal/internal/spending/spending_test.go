// SPDX-License-Identifier: Apache-2.0

package spending

import (
	"context"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestBudgetRenewsOncePerDay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // stops the clock
		b := Budget{Dir: Dir(t.TempDir())}
		for days, want := range map[int]uint64{-1: 0, 0: 7, 1: 7, 400: 0} {
			_, err := b.Update(t.Context(), func(a *Allowance) error {
				a.Day, a.Promised, a.PerCall = dayOf(time.Now().AddDate(0, 0, days)), 7, 0
				return nil
			})
			require.NoError(t, err)
			a, err := (&Budget{Dir: b.Dir}).Update(t.Context(), nil)
			require.NoError(t, err)
			require.Equal(t, []any{want, Limits{PerDay: 1000}}, []any{a.Promised, a.Limits}, days)
			require.ErrorIs(t, a.Take(0, math.MaxUint64), ErrLimit)
		}
	})
}

func TestUnreadableBudgetIsNotReset(t *testing.T) {
	b := Budget{Dir: Dir(t.TempDir())}
	for content, want := range map[string]string{`{"vers`: "is corrupt", `{"version":2,"value":[]}`: "upgrade"} {
		require.NoError(t, os.WriteFile(filepath.Join(string(b.Dir), "budget.json"), []byte(content), 0o600))
		for range 2 {
			_, err := b.Update(t.Context(), nil)
			require.ErrorContains(t, err, want)
		}
	}
}

func TestCancelledWaitLeavesTheRecordUnlocked(t *testing.T) {
	var first, second Record[string]
	dir := Dir(t.TempDir())
	require.NoError(t, first.Lock(t.Context(), dir, "r"))
	for _, first.Value = range []string{"a longer value", "short"} {
		require.NoError(t, first.Save())
	}
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	require.ErrorIs(t, second.Lock(cancelled, dir, "r"), context.Canceled)
	first.Unlock()
	require.NoError(t, second.Lock(t.Context(), dir, "r"))
	defer second.Unlock()
	require.Equal(t, "short", second.Value)
}

func TestPaymentsSkipRepeatedAndTornLines(t *testing.T) {
	dir, now := Dir(t.TempDir()), time.Now()
	require.NoError(t, os.WriteFile(filepath.Join(string(dir), dayOf(now)+logSuffix), []byte(`{"ti`), 0o600))
	require.NoError(t, dir.Append(Payment{Time: now.AddDate(0, 0, -2), Channel: "a", Total: 1}))
	for _, total := range []uint64{0, 0, 2, 2, 4} {
		require.NoError(t, dir.Append(Payment{Time: now, Channel: "a", Total: total}))
	}
	for _, channel := range []string{"a", "b"} {
		var r Record[Seller]
		require.NoError(t, r.Lock(t.Context(), dir, channel+SellerSuffix))
		r.Value.Pending = &Payment{Time: now, Channel: channel, Total: 4}
		require.NoError(t, r.Save())
		r.Unlock()
	}
	var got []string
	require.NoError(t, dir.Payments(now, func(p Payment) {
		got = append(got, fmt.Sprint(p.Channel, p.Total, p.Unconfirmed))
	}))
	require.Equal(t, []string{"a0 false", "a0 false", "a2 false", "a4 false", "b4 true"}, got)
}
