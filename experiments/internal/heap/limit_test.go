// SPDX-License-Identifier: Apache-2.0

package heap

import (
	"runtime/debug"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLimitIsSetAndRestored(t *testing.T) {
	before := debug.SetMemoryLimit(-1)
	restore := Limit(1 << 30)
	require.Equal(t, min(before, 1<<30), debug.SetMemoryLimit(-1))
	restore()
	require.Equal(t, before, debug.SetMemoryLimit(-1))
}
