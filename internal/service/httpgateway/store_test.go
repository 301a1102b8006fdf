// SPDX-License-Identifier: Apache-2.0

package httpgateway

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestStoreEvictsOnlyExpiredKeysWhenFull(t *testing.T) {
	s, err := openStore(filepath.Join(t.TempDir(), storeFile), header{storeVersion, 1, 1}, time.Hour, 10_000)
	require.NoError(t, err)
	defer s.db.Close()
	add := func(key int, at time.Duration) error {
		now := time.Unix(0, 0).Add(at)
		if err := s.begin(fmt.Sprint(key), &record{Timestamp: 2}, now); err != nil {
			return err
		}
		return s.finish(fmt.Sprint(key), &record{Result: make([]byte, 3000)}, now) // three fill the store
	}
	has := func(key int) bool {
		r, err := s.get(fmt.Sprint(key))
		require.NoError(t, err)
		return r != nil
	}
	for key := range 3 {
		require.NoError(t, add(key, 0))
	}
	require.ErrorContains(t, add(3, time.Hour-1), "--key-store-mib")
	require.True(t, has(0))
	require.False(t, has(3))
	for key := 3; key < 20; key++ {
		require.NoError(t, add(key, time.Duration(key)*time.Hour))
		require.True(t, has(key-2))
		require.False(t, has(key-3))
	}
	pending, err := s.pending()
	require.NoError(t, err)
	require.Empty(t, pending)
}

func TestOpenStoreRejectsForeignAndTruncatedFiles(t *testing.T) {
	path := filepath.Join(t.TempDir(), storeFile)
	open := func(h header) error {
		s, err := openStore(path, h, time.Hour, 1)
		if err != nil {
			return err
		}
		return s.db.Close()
	}
	require.NoError(t, open(header{2, 7, 9}))
	require.ErrorContains(t, open(header{1, 7, 9}), "it has version 2")
	require.ErrorContains(t, open(header{2, 8, 9}), "belongs to client 9 of cluster 7")
	require.NoError(t, os.Truncate(path, int64(2*os.Getpagesize())))
	require.ErrorContains(t, open(header{2, 7, 9}), "corrupt")
}
