// SPDX-License-Identifier: Apache-2.0

package spending

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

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

func TestLogIsBoundedAndKeepsTheNewestPayments(t *testing.T) {
	dir, now := Dir(t.TempDir()), time.Now()
	fill := func(day time.Time) {
		require.NoError(t, dir.Append(Payment{Time: day}))
		require.NoError(t, os.Truncate(dir.path(dayOf(day)+logSuffix), segmentBytes-1)) // adds zeros, as a power cut can
	}
	for days := range 10 {
		fill(now.AddDate(0, 0, days-10))
	}
	for range 2 {
		fill(now)
		require.NoError(t, dir.Append(Payment{Time: now}))
	}
	names, err := filepath.Glob(dir.path("*" + logSuffix))
	require.NoError(t, err)
	require.Less(t, len(names), maxLogBytes/segmentBytes)
	require.Equal(t, dir.path(dayOf(now)+".000002"+logSuffix), names[len(names)-1])
	require.FileExists(t, dir.path(dayOf(now.AddDate(0, 0, -1))+logSuffix))
	count := 0
	require.NoError(t, dir.Payments(now, func(Payment) { count++ }))
	require.Equal(t, 4, count)
}

func TestRecordHasAFixedSizeAndIgnoresCorruptValues(t *testing.T) {
	r, dir := Record[Seller]{}, Dir(t.TempDir())
	require.NoError(t, r.Lock(t.Context(), dir, "r"))
	defer r.Unlock()
	r.Value.Total = 12
	require.NoError(t, r.Save())
	content, err := os.ReadFile(dir.path("r"))
	require.NoError(t, err)
	require.Len(t, content, recordBytes)
	for i := range bytes.TrimSpace(content) {
		for bit := range 8 {
			content[i] ^= 1 << bit
			var got Record[Seller]
			require.NoError(t, got.decode(content, "r"))
			require.Contains(t, []Seller{{}, r.Value}, got.Value, "%s", content)
			content[i] ^= 1 << bit
		}
	}
}

// The files in testdata were written by the Go and Python payers of release 0.5.
func TestFilesOfRelease05SurviveAPowerCut(t *testing.T) {
	for _, language := range []string{"go", "python"} {
		dir := Dir(t.TempDir())
		require.NoError(t, os.CopyFS(string(dir), os.DirFS(filepath.Join("testdata", "0.5", language))))
		names, err := filepath.Glob(dir.path("*"))
		require.NoError(t, err)
		for _, name := range names {
			info, err := os.Stat(name)
			require.NoError(t, err)
			require.NoError(t, os.Truncate(name, info.Size()+3))
		}
		a, err := (&Budget{Dir: dir}).Update(t.Context(), nil)
		require.NoError(t, err)
		require.Equal(t, Limits{PerCall: 5, PerDay: 200}, a.Limits)
		var payments []Payment
		require.NoError(t, dir.Payments(time.Time{}, func(p Payment) { payments = append(payments, p) }))
		require.Len(t, payments, 3)
		var r Record[Seller]
		require.NoError(t, r.read(dir.path(payments[0].Device+SellerSuffix)))
		require.EqualValues(t, 6, r.Value.Total)
	}
}
