// SPDX-License-Identifier: Apache-2.0

//go:build unix

package disk

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSpaceExcludesReservedBlocks(t *testing.T) {
	free, size := space(&syscall.Statfs_t{Bsize: 4096, Blocks: 1000, Bfree: 700, Bavail: 100})
	require.EqualValues(t, 100*4096, free)
	require.EqualValues(t, 400*4096, size)
}
