// SPDX-License-Identifier: Apache-2.0

package turn

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTakeWaitsOnlyForTheSameKeyAndPortal(t *testing.T) {
	portal := t.TempDir()
	release, err := Take(t.Context(), [32]byte{1}, portal)
	require.NoError(t, err)
	defer release()
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	_, err = Take(cancelled, [32]byte{1}, portal)
	require.ErrorIs(t, err, context.Canceled)
	other, err := Take(t.Context(), [32]byte{2}, portal)
	require.NoError(t, err)
	other()
}

// Each call of lockInOrder stands for a process, because it opens its own files.
func TestProcessesTakeTurnsInOrderAndLeaveNoFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		path, order := filepath.Join(dir, "a"), make(chan string, 2)
		unlock := lockInOrder(t.Context(), path)
		go func() {
			defer lockInOrder(t.Context(), path)()
			order <- "waiting"
		}()
		synctest.Wait()
		require.Empty(t, order)
		unlock()
		unlock = lockInOrder(t.Context(), path)
		require.Len(t, order, 1)

		start := time.Now()
		lockInOrder(t.Context(), path)()
		require.Equal(t, maxWait, time.Since(start), "a suspended holder does not block for ever")
		unlock()
		files, err := os.ReadDir(dir)
		require.NoError(t, err)
		require.Empty(t, files)
	})
}
