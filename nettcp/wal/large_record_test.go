// SPDX-License-Identifier: Apache-2.0

//go:build unix

package wal

import (
	"math"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// An oversized record is rejected when it is written, not when it is read.
func TestTooLargeRecord(t *testing.T) {
	if math.MaxInt <= MaxBody {
		t.Skip("no slice is that large on a 32-bit platform")
	}
	l, _ := mustOpen(t, filepath.Join(t.TempDir(), "log"), Options{})
	huge, err := syscall.Mmap(-1, 0, min(MaxBody+1, math.MaxInt), syscall.PROT_READ,
		syscall.MAP_ANON|syscall.MAP_PRIVATE|syscall.MAP_NORESERVE)
	require.NoError(t, err)
	require.ErrorContains(t, l.Wait(l.AppendOwned(Record{Path: "a", Kind: Sync, Body: huge})), "a record has 2147483649 bytes; at most 2147483648 are allowed")
	require.ErrorContains(t, l.Close(), "2147483649")
	require.NoError(t, syscall.Munmap(huge))
}
