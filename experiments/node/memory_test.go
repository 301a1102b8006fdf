// SPDX-License-Identifier: Apache-2.0

package node

import (
	"runtime/debug"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLimitMemory(t *testing.T) {
	const before = 1 << 50
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(before))
	for _, c := range []struct {
		variable    string
		limit, want int64
	}{{"", 0, before}, {"1GiB", 10 << 30, before}, {"", 10 << 30, 9 << 30}} {
		t.Setenv("GOMEMLIMIT", c.variable)
		setMemoryLimit(c.limit)
		require.Equal(t, c.want, debug.SetMemoryLimit(before))
	}
}
