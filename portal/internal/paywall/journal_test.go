// SPDX-License-Identifier: Apache-2.0

package paywall

import (
	"bytes"
	"fmt"
	"net/http"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/internal/direct"
)

// FuzzJournal checks that every call either is in the journal or began no later than completeSince. Each input byte
// gives a number of calls to record. If the byte is odd, the journal is then reopened.
func FuzzJournal(f *testing.F) {
	f.Add([]byte{1, 127, 2, 130, 3})
	f.Fuzz(func(t *testing.T, steps []byte) {
		all := journals{dir: t.TempDir(), openByAccount: make(map[uint64]*journal)}
		defer all.closeIdle(0)
		var calls []journalEntry
		var began []time.Time
		for _, step := range append(steps[:min(len(steps), 6):min(len(steps), 6)], 0) {
			j, err := all.acquire(1)
			require.NoError(t, err)
			for range 8 * int(step) {
				e := journalEntry{Key: digestOf(fmt.Sprint(len(calls)), nil), Status: 200}
				began = append(began, time.Now())
				require.NoError(t, j.put(&e))
				calls = append(calls, e)
			}
			if len(calls) > 0 {
				require.NoError(t, j.put(&calls[0]), "a late outcome replaces no newer call")
			}
			for i, e := range calls {
				found, since := j.find(e.Key)
				require.True(t, found == e || len(calls)-i > 1024 && !began[i].After(since), "call %d", i)
			}
			if all.release(j); step%2 == 1 {
				all.closeIdle(0)
			}
		}
	})
}

func FuzzJournalCorruption(f *testing.F) {
	f.Add([]byte("sunny"), []byte{}, uint16(0))
	f.Add([]byte("sunny"), []byte{0xff}, uint16(0))
	f.Add([]byte("sunny"), []byte("f"), uint16(19))
	f.Fuzz(func(t *testing.T, body, garbage []byte, at uint16) {
		j, err := openJournal(filepath.Join(t.TempDir(), "j"), time.Time{})
		require.NoError(t, err)
		body = body[:min(len(body), direct.MaxStored)]
		require.NoError(t, j.putResponse(journalEntry{Sequence: 1}, true, http.Header{}, body))
		defer j.file.Close()
		_, err = j.file.WriteAt(garbage, responseOffset(true)+int64(at))
		require.NoError(t, err)
		_, got, ok := j.readResponse(journalEntry{Sequence: 1}, true)
		require.True(t, ok && bytes.Equal(body, got) || !ok && len(garbage) > 0)
		_, _, ok = j.readResponse(journalEntry{Sequence: 2}, true)
		require.False(t, ok)
	})
}

func TestOnlyIdleJournalsAreClosed(t *testing.T) {
	all := journals{dir: t.TempDir(), openByAccount: make(map[uint64]*journal)}
	defer all.closeIdle(0)
	busy, err := all.acquire(1000)
	require.NoError(t, err)
	defer all.release(busy)
	for account := range uint64(3 * maxIdleJournals) {
		j, err := all.acquire(account)
		require.NoError(t, err)
		all.release(j)
	}
	require.Len(t, all.openByAccount, maxIdleJournals)
	require.NoError(t, busy.put(new(journalEntry)))
}
