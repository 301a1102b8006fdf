// SPDX-License-Identifier: Apache-2.0

package store

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestHostRespectsMemoryLimitOfJob(t *testing.T) {
	h := discoverHost(4 << 20)
	require.EqualValues(t, 3<<20, h.Usable())
}
